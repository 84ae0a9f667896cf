package logcheck

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// This file finds changes that the log has and the database lacks. A subject is a key or a lease, and its final state is
// its state in the database. While the log was read, each subject has got two entries:
//
//   - settled is the last entry that may have given it its final state.
//   - demand is the last entry that would change it, if that entry ran on the final state.
//
// All entries after settled did run on the final state. So if the demand is one of them, the database has lost a change.
// For example, the log has "put a=1" and then "put a=2", and the database has a=1.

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
		l := c.leases[id]
		if c.hasCertainDemand(&l.subject) && l.demand.at > l.settled {
			return noRevision, fmt.Errorf("it lacks the change of the lease %016x in entry %d", id, l.demand.index)
		}
	}
	return proven, nil
}

// checkKey is checkChanges for one key.
func (c *comparison) checkKey(k *key) (proven int64, err error) {
	proven = noRevision
	if c.hasCertainDemand(&k.subject) {
		if k.demand.at > k.settled {
			return 0, fmt.Errorf("it lacks the change of the key %.200q in entry %d", k.name, k.demand.index)
		}
		// The key cannot have kept its final state through that entry, so the log has written its last record. Without a
		// record, the log has written a deletion that is compacted.
		proven = cmp.Or(k.last().revision, c.compacted)
	}

	// If several puts are equal, only the number of records shows that one is missing. Each certain put since the last
	// compaction must have left a record. Before c.reopened, an alarm or a missing permission may have stopped it.
	puts := k.putsAfter(max(c.reopened, c.compaction))
	uncompacted := len(k.records) - k.after(c.compacted)
	if puts > uncompacted {
		return 0, fmt.Errorf("it has %d changes of the key %.200q, and the WAL at least %d", uncompacted, k.name, puts)
	}

	// If the log has n certain puts, it has written at least the last n records.
	if n := min(k.putsAfter(c.reopened), len(k.records)); n > 0 {
		proven = min(proven, k.records[len(k.records)-n].revision)
	}
	return proven, nil
}

// hasCertainDemand reports whether s has a demand that etcd must have executed, provided that s itself was already in its
// final state.
func (c *comparison) hasCertainDemand(s *subject) bool {
	d := s.demand
	if d == nil {
		return false
	}
	if d.at < c.reopened { // an alarm or the authentication has ended later, so etcd may have refused the entry
		return false
	}
	for _, needed := range d.given { // the keys and leases on which the result of the entry depends
		if needed != s && needed.settled >= d.at { // it may still have had another state
			return false
		}
	}
	return true
}

// putsAfter returns how many entries after at have certainly written the key.
func (k *key) putsAfter(at position) int {
	i, _ := slices.BinarySearch(k.puts, at+1)
	return len(k.puts) - i
}

// after returns the index of the first record above a revision.
func (k *key) after(revision int64) int {
	i, _ := slices.BinarySearchFunc(k.records, revision, func(r record, revision int64) int {
		return cmp.Or(cmp.Compare(r.revision, revision), -1) // an equal revision counts as lower
	})
	return i
}

// addDeletions updates settled and demand with the entries that delete keys without naming them: by a range, or by
// revoking their lease. Such an entry may have settled a missing key, and is a demand for an existing one. keys is sorted.
func (c *comparison) addDeletions(keys []*key) {
	lastCovering(keys, c.mayDelete, func(k *key, d *demand) {
		if !k.exists() {
			k.settled = max(k.settled, d.at)
			k.removable = true
		}
	})
	lastCovering(keys, c.wouldDelete, (*key).demandDeletion)

	for _, k := range keys {
		n := len(k.records)
		switch {
		case k.exists():
			if id := k.last().lease; id != 0 {
				k.demandDeletion(c.lease(id).emptied)
			}
		case n == 0: // any revocation may have deleted it, but a deletion after the last compaction would have left a record
			k.settled = min(max(k.settled, c.revocation), c.compaction)
		case n == 1: // only the deletion is left, so the key may have had any lease
			k.settled = max(k.settled, c.revocation)
		default: // the put before the deletion names the lease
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
// It begins with the newest span, and jumps over visited keys, because many spans can cover the same ones.
func lastCovering(keys []*key, spans map[span]*demand, visit func(*key, *demand)) {
	find := func(name string) int {
		i, _ := slices.BinarySearchFunc(keys, name, func(k *key, name string) int { return cmp.Compare(k.name, name) })
		return i
	}

	skip := make([]int, len(keys)) // keys[i:skip[i]] need no further visit; 0: keys[i] is not visited yet
	newestFirst := func(a, b span) int { return cmp.Compare(spans[b].at, spans[a].at) }
	for _, s := range slices.SortedFunc(maps.Keys(spans), newestFirst) {
		end := find(s.to)
		if s.to == datadir.ToEnd {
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
