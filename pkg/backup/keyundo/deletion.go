package keyundo

import (
	"hash/maphash"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Point is a state in a history.
type Point struct {
	Line     string // the timeline of an archive; "" for other sources, and if the archive has only one
	Revision int64
}

// version describes the value of a key.
type version struct {
	create, mod, lease int64
	size               int64  // of the key and the value, in bytes
	sum                uint64 // of the value. An earlier undo has given equal values new revisions
}

var sumSeed = maphash.MakeSeed()

func versionOf(kv schema.KeyValue) version {
	return version{create: kv.Create, mod: kv.Mod, lease: kv.Lease, size: int64(len(kv.Key) + len(kv.Value)), sum: maphash.Bytes(sumSeed, kv.Value)}
}

// removal is a deleted key with its last value.
type removal struct {
	key string
	version
	before int64 // a revision at which the key had that value
	live   bool  // it was found in the cluster's history after a backup
}

// Deletion is one transaction that has deleted selected keys, or a loop of them. It does not count keys that the
// selection omits because of their lease.
type Deletion struct {
	Before Point // the last known state before it
	Last   int64 // the last revision that deleted one of the keys; 0: unknown, because the source lacks these changes
	Until  int64 // selects the deletion together with Before: Last, or else the revision of the next known state

	// The deletion began between these times. They are equal if the time is known, and zero if there is no such bound.
	NotBefore, NotAfter time.Time

	Keys   int
	Bytes  int64  // of the keys and their values
	Prefix string // the longest common prefix of the keys

	// Live is set if it was found in the cluster's history after a backup.
	Live bool
	// Truncated is set for a loop that may have begun before the history, so that Before lacks its first keys.
	Truncated bool

	removed []removal
	newest  int64 // the last revision that wrote one of the keys
	created int64 // the last revision that created one of the keys
}

// Timed reports whether the time of the deletion is known.
func (d Deletion) Timed() bool { return !d.NotBefore.IsZero() && d.NotBefore.Equal(d.NotAfter) }

// Untimed reports whether the time of the deletion has no known bound, as in etcd's own history.
func (d Deletion) Untimed() bool { return d.NotBefore.IsZero() && d.NotAfter.IsZero() }

// remove adds a key.
func (d *Deletion) remove(r removal) {
	if d.Keys == 0 {
		d.Prefix = r.key
	}
	d.Prefix = commonPrefix(d.Prefix, r.key)
	d.Keys++
	d.Bytes += r.size
	d.newest = max(d.newest, r.mod)
	d.created = max(d.created, r.create)
	d.removed = append(d.removed, r)
}

// History is the result of a search for deletions.
type History struct {
	Oldest    Point      // where the search began
	Deletions []Deletion // the oldest first
	Leased    []string   // the deleted keys that do not count because of their lease, sorted

	// Saved is the number of selected keys in the newest state of the backup.
	Saved int
	// Runs contains the series of Deletions that may be one loop, each as one deletion.
	Runs []Deletion
	// The cluster's changes from UnseenFrom to UnseenTo were not searched, because it has compacted them or does not show
	// them. Both are 0 if the search has reached the present without such a gap after the backup.
	UnseenFrom, UnseenTo int64
}
