package logcheck

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/internal/db/logentry"
)

// noRevision is above all revisions.
const noRevision = math.MaxInt64

// checkChanges returns an error if the database lacks a change. Otherwise it returns the first revision that the log
// has provably written, or noRevision.
func (c *comparison) checkChanges() (proven int64, err error) {
	keys := slices.SortedFunc(maps.Values(c.keys), func(a, b *key) int { return cmp.Compare(a.name, b.name) })
	c.addDeletions(keys)
	proven = noRevision
	for _, k := range keys {
		from, err := c.checkKey(k)
		if err != nil {
			return noRevision, err
		}
		proven = min(proven, from)
	}
	for _, id := range slices.Sorted(maps.Keys(c.leases)) {
		if l := c.leases[id]; c.binds(l.demand, &l.subject) && l.demand.at > l.settled {
			return noRevision, fmt.Errorf("it lacks the change of the lease %016x in entry %d", id, l.demand.index)
		}
	}
	return proven, nil
}

// checkKey is checkChanges for one key.
func (c *comparison) checkKey(k *key) (proven int64, err error) {
	proven = noRevision
	if c.binds(k.demand, &k.subject) {
		if k.demand.at > k.settled {
			return 0, fmt.Errorf("it lacks the change of the key %.200q in entry %d", k.name, k.demand.index)
		}
		proven = cmp.Or(k.last().revision, c.compacted) // the key got its final state in that entry, or later
	}
	// Only their number shows that one of several equal puts is missing.
	if puts, have := k.putsAfter(max(c.reopened, c.compaction)), len(k.records)-k.after(c.compacted); puts > have {
		return 0, fmt.Errorf("it has %d changes of the key %.200q, and the log at least %d", have, k.name, puts)
	}
	if n := min(k.putsAfter(c.reopened), len(k.records)); n > 0 {
		proven = min(proven, k.records[len(k.records)-n].revision)
	}
	return proven, nil
}

// binds reports whether the entry of d has changed s, if s was in its final state: etcd has not refused it, and all
// other subjects that it depends on were in their final state.
func (c *comparison) binds(d *demand, s *subject) bool {
	if d == nil || d.at < c.reopened {
		return false
	}
	return !slices.ContainsFunc(d.given, func(other *subject) bool { return other != s && other.settled >= d.at })
}

// putsAfter returns how many entries after at have certainly written the key.
func (k *key) putsAfter(at position) int {
	i, _ := slices.BinarySearch(k.puts, at+1)
	return len(k.puts) - i
}

// after returns the index of the first record above a revision.
func (k *key) after(revision int64) int {
	i, _ := slices.BinarySearchFunc(k.records, revision, func(r record, revision int64) int {
		return cmp.Or(cmp.Compare(r.revision, revision), -1)
	})
	return i
}

// addDeletions adds the entries that delete keys without naming them: by a range, or by their lease. keys is sorted.
func (c *comparison) addDeletions(keys []*key) {
	lastCovering(keys, c.mayDelete, func(k *key, d *demand) {
		if !k.exists() {
			k.settled = max(k.settled, d.at)
			k.removable = true
		}
	})
	lastCovering(keys, c.wouldDelete, (*key).demandDeletion)
	for _, k := range keys {
		switch n := len(k.records); {
		case k.exists():
			if id := k.last().lease; id != 0 {
				k.demandDeletion(c.lease(id).emptied)
			}
		case n == 0: // a deletion after the last compaction would have left a record
			k.settled = min(max(k.settled, c.revocation), c.compaction)
		case n == 1: // its lease is not known
			k.settled = max(k.settled, c.revocation)
		default:
			k.settled = max(k.settled, c.lease(k.records[n-2].lease).revoked)
		}
	}
}

// demandDeletion records that the entry of d, which may be nil, would delete the key.
func (k *key) demandDeletion(d *demand) {
	if d != nil && k.exists() && (k.demand == nil || k.demand.at < d.at) {
		k.demand = d
	}
}

// lastCovering visits each of the sorted keys that is in any of the spans, once, with the last entry that covers it.
func lastCovering(keys []*key, spans map[span]*demand, visit func(*key, *demand)) {
	find := func(name string) int {
		i, _ := slices.BinarySearchFunc(keys, name, func(k *key, name string) int { return cmp.Compare(k.name, name) })
		return i
	}
	skip := make([]int, len(keys)) // by key: all keys from it up to this index are visited; 0: it is not visited
	newestFirst := func(a, b span) int { return cmp.Compare(spans[b].at, spans[a].at) }
	for _, s := range slices.SortedFunc(maps.Keys(spans), newestFirst) {
		end := find(s.to)
		if s.to == logentry.ToEnd {
			end = len(keys)
		}
		for i := find(s.from); i < end; {
			next := skip[i]
			if next == 0 {
				visit(keys[i], spans[s])
				next = i + 1
			}
			skip[i] = max(next, end)
			i = next
		}
	}
}
