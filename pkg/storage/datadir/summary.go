package datadir

import (
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"
	"sort"

	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// summary creates an Info from the records of a log.
type summary struct {
	info      Info
	db        uint64            // consistent index of the db: entries up to here are not needed
	owned     bool              // there was a record with metadata
	begun     bool              // there was an entry
	snapshots []*walpb.Snapshot // all snapshots, valid or not
	received  *walpb.Snapshot   // snapshot from the leader that is not known to be valid yet; nil: none
	behind    *summary          // of the log after damage that cuts the log short
}

func (s *summary) add(rec Record) error {
	if s.cutShort() {
		if err := s.behind.add(rec); err != nil {
			return err
		}
	}

	switch {
	case rec.Metadata != nil:
		s.owned = true
		s.info.MemberID = rec.Metadata.MemberID
		s.info.ClusterID = rec.Metadata.ClusterID
	case rec.State != nil:
		s.info.Term = rec.State.GetTerm()
		s.info.Vote = rec.State.GetVote()
		s.info.Commit = rec.State.GetCommit()
		s.replace()
	case rec.Snapshot != nil:
		s.snapshots = append(s.snapshots, rec.Snapshot)
		if s.isReceived(rec.Snapshot) {
			s.received = rec.Snapshot
		}
	case rec.Entry != nil && rec.Entry.GetIndex() == 0:
		return fmt.Errorf("%w: %s: an entry with index 0", ErrCorrupt, rec.Pos)
	case rec.Entry != nil && s.cutShort():
		s.beyond(rec.Entry)
	case rec.Entry != nil:
		return s.entry(rec.Pos, rec.Entry)
	}
	return nil
}

func (s *summary) entry(pos Position, e *raftpb.Entry) error {
	row := &s.info.entries
	index := e.GetIndex()
	switch {
	case !s.begun, index < row.first:
		// This is the oldest entry that etcd has not removed, or it replaces all previous entries.
		s.restart(index)
	case s.received != nil && index == s.received.GetIndex()+1 && s.isReceived(s.received):
		// The entry continues a snapshot from the leader. The state that makes the snapshot valid follows it.
		s.restart(index)
	case index > row.next():
		// A snapshot from the leader may have replaced the missing entries.
		if !s.snapshotCovers(index - 1) {
			return fmt.Errorf("%w: %s: entry %d follows entry %d", ErrCorrupt, pos, index, row.next()-1)
		}
		s.restart(index)
	default:
		s.cut(index)
	}

	if before := index - 1; row.has(before) {
		// The terms of entries never decrease.
		if term, _ := row.at(before); term > e.GetTerm() {
			return fmt.Errorf("%w: %s: entry %d of term %d follows an entry of term %d", ErrCorrupt, pos, index, e.GetTerm(), term)
		}
	}

	row.add(e)
	if e.GetType() != raftpb.EntryNormal {
		s.info.ConfChanges = append(s.info.ConfChanges, e)
	} else if m, ok := published(e.Data); ok {
		s.info.published = append([]schema.Member{m}, s.info.published...)
	} else if writesV2(e.Data) {
		s.info.lastV2Write = index
	}
	return nil
}

// isReceived reports whether the leader has sent a snapshot. Otherwise the member has created it itself, at
// an entry that it has, or that it has already removed.
func (s *summary) isReceived(snap *walpb.Snapshot) bool {
	row := &s.info.entries
	index := snap.GetIndex()
	if !s.begun || index < row.first {
		return false
	}
	if !row.has(index) {
		return true
	}
	term, _ := row.at(index)
	return term != snap.GetTerm()
}

// replace removes all entries if the leader has sent a snapshot, and a state after it has made it valid.
// Entries with a higher index were never committed. Raft removes them (raftLog.restore), although etcd would
// read them again after a restart.
func (s *summary) replace() {
	if s.received == nil || s.received.GetIndex() > s.info.Commit {
		return
	}
	if s.isReceived(s.received) { // false if a crash made the snapshot invalid, and the entries were then replicated instead
		s.restart(s.received.GetIndex() + 1)
	}
	s.received = nil
}

// damaged records that the log cannot be read at pos.
func (s *summary) damaged(pos Position, err error) {
	switch {
	case !s.cutShort():
		s.info.Damage = &Damage{At: pos, Err: err, CutShort: true}
		s.behind = &summary{db: s.db}
	case s.behind.begun:
		s.behind.damaged(pos, err)
	}
}

// ended records how the last segment ends.
func (s *summary) ended(r *Reader) {
	s.info.TornAt, s.info.Torn = r.Torn()
	s.info.Short = r.Short()
	if s.behind != nil {
		s.behind.ended(r)
	}
}

func (s *summary) cutShort() bool { return s.info.Damage != nil && s.info.Damage.CutShort }

// beyond adds an entry that follows damage. It replaces all previous entries with the same or a higher index.
// If the entry continues the db, no entry that is missing because of the damage is needed: either the db
// contains it, or it was replaced. So the valid entries begin again with this one. Otherwise entries are
// missing.
func (s *summary) beyond(e *raftpb.Entry) {
	if e.GetIndex()-1 <= s.db {
		s.info.Damage.CutShort = false
		s.behind = nil
		s.restart(e.GetIndex())
		_ = s.entry(Position{}, e) // cannot fail for the first entry
		return
	}
	s.cut(e.GetIndex())
	s.info.Damage.Beyond = max(s.info.Damage.Beyond, e.GetIndex())
}

func (s *summary) restart(first uint64) {
	s.begun = true
	s.info.entries.restart(first)
	s.info.ConfChanges = nil
}

func (s *summary) cut(index uint64) {
	if index < s.info.entries.first {
		s.restart(index)
		return
	}
	s.info.entries.cut(index)
	changes := s.info.ConfChanges
	for len(changes) > 0 && changes[len(changes)-1].GetIndex() >= index {
		changes = changes[:len(changes)-1]
	}
	s.info.ConfChanges = changes
}

func (s *summary) snapshotCovers(index uint64) bool {
	return slices.ContainsFunc(s.snapshots, func(snap *walpb.Snapshot) bool { return snap.GetIndex() >= index })
}

// finish sets the fields that depend on the end of the log.
func (s *summary) finish() (*Info, error) {
	info := &s.info
	if !s.owned {
		if info.Damage != nil {
			return nil, info.Damage.Err
		}
		return nil, fmt.Errorf("%w: it has no record with the IDs of the member and the cluster", ErrCorrupt)
	}

	var newest *walpb.Snapshot
	for _, snap := range s.snapshots {
		// A snapshot is not valid if etcd crashed before it committed the index.
		if snap.GetIndex() > info.Commit {
			continue
		}
		info.Snapshots = append(info.Snapshots, snap)
		if newest.GetIndex() <= snap.GetIndex() {
			newest = snap
		}
	}

	info.SnapshotIndex = newest.GetIndex()
	if info.SnapshotIndex >= info.entries.next() {
		s.restart(info.SnapshotIndex + 1)
	}

	info.FirstIndex, info.LastIndex = info.entries.first, info.entries.next()-1
	if info.entries.has(info.LastIndex) {
		info.LastTerm, _ = info.entries.at(info.LastIndex)
	} else {
		info.LastTerm = newest.GetTerm()
	}

	if s.behind == nil || !s.behind.begun {
		return info, nil
	}
	var err error
	info.Damage.Behind, err = s.behind.finish()
	return info, err
}

// row stores for each valid entry what is needed to compare two logs and to count revisions: its term, a
// checksum, and whether it can have created a revision. This takes a little more than four bytes per entry.
type row struct {
	first    uint64   // index of the first entry
	sums     []uint32 // checksums of the content of the entries
	requests []uint64 // one bit per entry: it contains a request
	terms    []termRun
}

// termRun is a sequence of entries with the same term. It ends where the next run begins.
type termRun struct{ from, term uint64 }

// next returns the index of the next entry to be added.
func (r *row) next() uint64 { return r.first + uint64(len(r.sums)) }

// restart removes all entries. The next entry will have the index first.
func (r *row) restart(first uint64) {
	*r = row{first: first, sums: r.sums[:0], requests: r.requests[:0], terms: r.terms[:0]}
}

// cut removes the entries from index on.
func (r *row) cut(index uint64) {
	if index >= r.next() {
		return
	}
	n := index - r.first
	r.sums = r.sums[:n]
	r.requests = r.requests[:(n+63)/64]
	if rest := n % 64; rest != 0 {
		r.requests[n/64] &= 1<<rest - 1
	}
	for len(r.terms) > 0 && r.terms[len(r.terms)-1].from >= index {
		r.terms = r.terms[:len(r.terms)-1]
	}
}

// add appends an entry. Its index must be r.next().
func (r *row) add(e *raftpb.Entry) {
	// The first entry of a new leader has no data.
	r.push(e.GetTerm(), contentSum(e), e.GetType() == raftpb.EntryNormal && len(e.Data) > 0)
}

func (r *row) push(term uint64, sum uint32, request bool) {
	n := uint64(len(r.sums))
	at := r.next()
	if n%64 == 0 {
		r.requests = append(r.requests, 0)
	}
	if request {
		r.requests[n/64] |= 1 << (n % 64)
	}
	r.sums = append(r.sums, sum)
	if len(r.terms) == 0 || r.terms[len(r.terms)-1].term != term {
		r.terms = append(r.terms, termRun{at, term})
	}
}

// take appends the entries of another row, from the index r.next() up to end, which is not included.
func (r *row) take(other *row, end uint64) {
	for index := r.next(); index < end; index++ {
		term, sum := other.at(index)
		n := index - other.first
		r.push(term, sum, other.requests[n/64]>>(n%64)&1 == 1)
	}
}

// contentSum returns the CRC-32 (Castagnoli) of an entry's type and data.
func contentSum(e *raftpb.Entry) uint32 {
	sum := crc32.Update(0, castagnoli(), []byte{byte(e.GetType())})
	return crc32.Update(sum, castagnoli(), e.Data)
}

// has reports whether there is an entry at index.
func (r *row) has(index uint64) bool { return index >= r.first && index < r.next() }

// at returns the term and the checksum of the entry at index, which must exist.
func (r *row) at(index uint64) (term uint64, sum uint32) {
	after := sort.Search(len(r.terms), func(i int) bool { return r.terms[i].from > index })
	return r.terms[after-1].term, r.sums[index-r.first]
}

// above returns the number of requests with a higher index.
func (r *row) above(index uint64) int64 {
	var skip uint64
	if index >= r.first {
		skip = index - r.first + 1
	}
	if skip >= uint64(len(r.sums)) {
		return 0
	}
	count := bits.OnesCount64(r.requests[skip/64] >> (skip % 64))
	for _, word := range r.requests[skip/64+1:] {
		count += bits.OnesCount64(word)
	}
	return int64(count)
}
