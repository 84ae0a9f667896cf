package salvage

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// compare compares the entries that are in both logs, and reports whether there are any. In two logs of the
// same history, entries with the same index and term are identical, and so are all entries up to the last
// committed one. Otherwise compare returns an error.
func compare(a, b *member, committed uint64) (overlap bool, err error) {
	from := max(a.log.FirstIndex, b.log.FirstIndex)
	to := min(a.log.LastIndex, b.log.LastIndex)
	for i := from; i <= to; i++ {
		termA, sumA, _ := a.log.Entry(i)
		termB, sumB, _ := b.log.Entry(i)
		if termA == termB && sumA == sumB {
			continue
		}
		if termA == termB || i <= committed {
			return true, conflict("%s and %s have different entries at index %d (terms %d and %d)", a.Dir, b.Dir, i, termA, termB)
		}
	}

	shared, err := compareSnapshots(a, b, committed)
	return from <= to || shared, err
}

// compareSnapshots compares the terms of entries that were replaced by raft snapshots. The log of a member
// that has just received a database from its leader may have no other entries.
func compareSnapshots(a, b *member, committed uint64) (overlap bool, err error) {
	for _, snap := range slices.Concat(a.log.Snapshots, b.log.Snapshots) {
		i := snap.GetIndex()
		termA, inA := a.log.TermOf(i)
		termB, inB := b.log.TermOf(i)
		if !inA || !inB {
			continue
		}
		if termA != termB && i <= committed {
			return true, conflict("%s and %s have entry %d in different terms, %d and %d", a.Dir, b.Dir, i, termA, termB)
		}
		overlap = true
	}
	return overlap, nil
}

// compareDBs compares the revisions of two databases. An entry creates one revision at most. So the database
// with more entries must not have a lower revision, and must not be ahead by more revisions than entries.
// This detects a directory that was restored and never started, because its log matches any cluster with the
// same token and members.
func compareDBs(a, b *member) error {
	if a.own.dbErr != nil || b.own.dbErr != nil || a.own.applied() == 0 || b.own.applied() == 0 {
		return nil // one of them has nothing to compare
	}

	if a.own.applied() > b.own.applied() {
		a, b = b, a
	}
	ahead := b.own.revision - a.own.revision
	entries := b.own.applied() - a.own.applied()
	if ahead < 0 || uint64(ahead) > entries {
		return conflict("the database of %s is at revision %d with entry %d, but the database of %s is at revision %d with entry %d",
			a.Dir, a.own.revision, a.own.applied(), b.Dir, b.own.revision, b.own.applied())
	}
	return nil
}

// compareAll returns an error if the members belong to different clusters, if there are two directories of
// one member, or if the logs contradict each other.
func compareAll(members []*member) error {
	for i, a := range members {
		for _, b := range members[:i] {
			switch {
			case a.log.ClusterID != b.log.ClusterID:
				return conflict("%s is from cluster %x, %s from cluster %x", b.Dir, b.log.ClusterID, a.Dir, a.log.ClusterID)
			case a.log.MemberID == b.log.MemberID:
				return hint.New(fmt.Errorf("%w: %s and %s are both of member %x", ErrConfig, b.Dir, a.Dir, a.log.MemberID),
					"give one directory per member: the one that it used last")
			}

			if _, err := compare(a, b, min(a.commit(), b.commit())); err != nil {
				return err
			}
			if err := compareDBs(b, a); err != nil {
				return err
			}
		}
	}
	return nil
}

// follow checks that the winner has all entries that other members know to be committed. If a log does not
// overlap with the winner's log, it loses its vote, because it may belong to an earlier or later cluster with
// the same IDs.
func follow(winner *member, others []*member) error {
	for _, m := range others {
		if m == winner {
			continue
		}

		overlap, err := compare(winner, m, m.commit())
		if err != nil {
			return err
		}

		_, end := winner.last()
		switch {
		case m.noVote != "":
		case m.commit() > end:
			return conflict("%s knows that entry %d is committed, but the WAL of %s, which is from a later term, ends at %d", m.Dir, m.commit(), winner.Dir, end)
		case !overlap:
			m.noVote = fmt.Sprintf("its WAL (entries %d to %d) cannot be compared with the chosen WAL: they do not overlap", m.log.FirstIndex, m.log.LastIndex)
		}
	}
	return nil
}

func conflict(format string, args ...any) error {
	return hint.New(fmt.Errorf("%w: %w", ErrConflict, fmt.Errorf(format, args...)),
		"give only directories with the same history: a cluster can have the same IDs before and after a restore")
}
