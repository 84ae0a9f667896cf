package keyundo

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// search follows the selected keys through snapshots and changes, and collects their deletions.
type search struct {
	Selection
	oldest   Point              // the first state; zero: nothing was read yet
	at       Point              // the last state
	until    time.Time          // the cluster had the last state until then; zero: unknown
	existing map[string]version // the keys of the last state

	end    Point              // the last state of the backup; zero until the search has passed it
	backup map[string]version // the keys of that state
	resume int64              // the first revision after end whose state is known

	transactions []Deletion
	leased       map[string]bool // deleted keys that the selection omits
}

func newSearch(s Selection) *search { return &search{Selection: s, leased: map[string]bool{}} }

func (s *search) history() *History {
	h := &History{Oldest: s.oldest, Leased: slices.Sorted(maps.Keys(s.leased)), Saved: len(s.backup)}
	h.Deletions, h.Runs = s.joinLoops()
	if s.resume > s.end.Revision {
		h.UnseenFrom = s.end.Revision + 1
		h.UnseenTo = s.resume
	}
	return h
}

// endBackup notes that all following states come from the cluster.
func (s *search) endBackup() {
	s.end = s.at
	s.backup = s.existing
}

func (s *search) afterBackup() bool { return s.end != Point{} }

// transaction returns a deletion without keys for one revision. notAfter is the time of the next snapshot, or zero.
func (s *search) transaction(line string, revision int64, notAfter time.Time) Deletion {
	return Deletion{Before: Point{line, revision - 1}, Last: revision, Until: revision, NotBefore: s.until, NotAfter: notAfter, Live: s.afterBackup()}
}

// noteDeleted records that a key was deleted. d has the revisions and the times.
func (s *search) noteDeleted(d Deletion, key string, was version) {
	if s.omits(was.lease) {
		s.leased[key] = true
		return
	}

	n := len(s.transactions)
	if n == 0 || s.transactions[n-1].Before != d.Before || s.transactions[n-1].Last != d.Last {
		s.transactions = append(s.transactions, d)
	}
	s.transactions[len(s.transactions)-1].remove(removal{key: key, version: was, before: d.Before.Revision, live: d.Live})
}

// noteGap continues the search at the state first, whose keys are in s.existing. earlier has the keys of the last state.
// Those that have disappeared in between count as one deletion.
func (s *search) noteGap(earlier map[string]version, first Point, taken time.Time) {
	if s.oldest == (Point{}) {
		s.oldest = first
	}
	if s.afterBackup() {
		s.resume = first.Revision
	}

	d := Deletion{Before: s.at, Until: max(first.Revision, s.at.Revision+1), NotBefore: s.until, NotAfter: taken}
	for key, was := range earlier {
		if _, exists := s.existing[key]; !exists {
			s.noteDeleted(d, key, was)
		}
	}
}

// apply applies a record of the key bucket. If it deletes a key, it records that as part of d, unless d is nil.
func (s *search) apply(record []byte, deletes bool, d *Deletion) error {
	kv, err := schema.ParseKeyValue(record)
	if err != nil || len(kv.Key) == 0 || !s.has(kv.Key) { // a restore raises the revision with a record without a key
		return err
	}

	key := string(kv.Key)
	if !deletes {
		s.existing[key] = versionOf(kv)
		return checkPlain(kv)
	}
	if was, existed := s.existing[key]; existed && d != nil {
		s.noteDeleted(*d, key, was)
	}
	delete(s.existing, key)
	return nil
}

// readSnapshot continues with a snapshot of a timeline. taken is the time of the snapshot, or zero.
func (s *search) readSnapshot(ctx context.Context, f *snapshot.File, line string, taken time.Time) error {
	view, err := f.Keyspace()
	if err != nil {
		return err
	}

	first := Point{line, max(1, view.Compacted(), min(s.at.Revision, view.Revision()))}
	earlier := s.existing
	s.existing = map[string]version{}
	reached := false
	reachFirst := func() {
		if !reached {
			s.noteGap(earlier, first, taken)
		}
		reached = true
	}

	err = view.After(ctx, 0, func(rev schema.Revision, record []byte) error {
		if rev.Main <= first.Revision {
			return s.apply(record, rev.Tombstone, nil)
		}
		reachFirst()
		d := s.transaction(line, rev.Main, taken)
		return s.apply(record, rev.Tombstone, &d)
	})
	reachFirst()

	s.at = Point{line, view.Revision()}
	s.until = taken
	return f.Explain(err)
}

// list replaces s.existing by the cluster's keys at a revision, without the sizes and sums of their values; 0: the present.
func (s *search) list(ctx context.Context, cluster *etcdclient.KV, revision int64) error {
	s.existing = map[string]version{}
	for kv, err := range cluster.List(ctx, s.span(), revision) {
		if err != nil {
			return err
		}
		s.existing[string(kv.Key)] = version{create: kv.CreateRevision, mod: kv.ModRevision, lease: kv.Lease}
	}
	return nil
}

// readPresent continues with the cluster's current keys, for a cluster whose history cannot be searched.
func (s *search) readPresent(ctx context.Context, cluster *etcdclient.KV) error {
	earlier := s.existing
	if err := s.list(ctx, cluster, 0); err != nil {
		return err
	}
	now, err := cluster.Revision(ctx, s.span().From)
	if err != nil {
		return err
	}
	s.noteGap(earlier, Point{s.at.Line, now}, time.Time{})
	return nil
}

// inBackup reports whether the last state of the backup has the value that a key had before its deletion, and a lease if
// the key had one.
func (s *search) inBackup(r removal) bool {
	v, found := s.backup[r.key]
	return found && v.sum == r.sum && (v.lease != 0 || r.lease == 0)
}
