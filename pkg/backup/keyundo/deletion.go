package keyundo

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
)

// Point is a state in a history.
type Point struct {
	Line     string // the timeline of an archive; "" for other sources, and if the archive has only one
	Revision int64
}

// Deletion is one transaction that has deleted selected keys, or a loop of them. It does not count keys that the
// selection omits because of their lease.
type Deletion struct {
	Before Point // the last known state with all of the keys
	Last   int64 // the last revision that deleted one of them; 0: unknown, because the source lacks these changes

	// The deletion began between these times. They are equal if the time is known, and zero if there is no such bound.
	NotBefore, NotAfter time.Time

	Keys   int
	Bytes  int64  // of the keys and their values
	Prefix string // the longest common prefix of the keys

	// Truncated is set for a loop that may have begun before the history, so that Before lacks its first keys.
	Truncated bool

	newest int64 // the last revision that wrote one of the keys
}

// Timed reports whether the time of the deletion is known.
func (d Deletion) Timed() bool { return !d.NotBefore.IsZero() && d.NotBefore.Equal(d.NotAfter) }

// Untimed reports whether the time of the deletion has no known bound, as in etcd's own history.
func (d Deletion) Untimed() bool { return d.NotBefore.IsZero() && d.NotAfter.IsZero() }

// AfterArchive reports whether the deletion is later than the end of the archive in which it was searched.
func (d Deletion) AfterArchive() bool {
	return d.Last == 0 && !d.NotBefore.IsZero() && d.NotAfter.IsZero()
}

// add adds the keys of a later deletion.
func (d *Deletion) add(later Deletion) {
	d.Last = later.Last
	d.Keys += later.Keys
	d.Bytes += later.Bytes
	d.Prefix = commonPrefix(d.Prefix, later.Prefix)
	d.newest = max(d.newest, later.newest)
}

// History is the result of a search for deletions.
type History struct {
	Oldest    Point      // where the search began
	Deletions []Deletion // the oldest first
	Leased    []string   // the deleted keys that do not count because of their lease, sorted
}

const (
	// shortestLoop is the number of transactions from which they count as one deletion. Fewer are rather single
	// commands, between which the user chooses.
	shortestLoop = 5
	// longestGap replaces undosource.LongestPause in etcd's history, which has no times. It is the most revisions by
	// which two transactions of a loop differ, because other clients write meanwhile.
	longestGap = 10
)

// joinLoops replaces each loop of transactions by one deletion. oldest is the first state of the history.
func joinLoops(transactions []Deletion, oldest Point) (all []Deletion) {
	for len(transactions) > 0 {
		n := 1
		for n < len(transactions) && continues(transactions[0], transactions[n-1], transactions[n]) {
			n++
		}
		if n < shortestLoop {
			n = 1
		}

		d := transactions[0]
		for _, later := range transactions[1:n] {
			d.add(later)
		}
		atBeginning := d.Before.Line == oldest.Line && d.Before.Revision-oldest.Revision < longestGap
		d.Truncated = n > 1 && atBeginning && d.newest <= oldest.Revision
		all = append(all, d)
		transactions = transactions[n:]
	}
	return all
}

// continues reports whether next belongs to the loop that goes from first to last.
func continues(first, last, next Deletion) bool {
	switch {
	case last.Last == 0 || next.Last == 0 || next.Before.Line != first.Before.Line:
		return false
	case (last.Keys == 1) != (next.Keys == 1): // another kind of command
		return false
	case next.newest > first.Before.Revision: // the state before the loop lacks these values
		return false
	case last.Timed() && next.Timed():
		return next.NotBefore.Sub(last.NotBefore) <= undosource.LongestPause
	}
	return next.Last-last.Last <= longestGap
}
