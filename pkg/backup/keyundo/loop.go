package keyundo

import (
	"math"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
)

const (
	// shortestLoop is the number of transactions from which they can count as one deletion. Fewer are rather single
	// commands, between which the user chooses.
	shortestLoop = 5
	// Transactions without times only count as one deletion from these numbers, if their keys are in one directory or in several.
	shortestUntimed = 10
	shortestSweep   = 20
	// longestGap replaces undosource.LongestPause in etcd's history, which has no times. It is the most revisions by
	// which two transactions of a loop differ, because other clients write meanwhile.
	longestGap = 10
)

// joinLoops returns the deletions, in which each loop is one. Without times, separate commands on a quiet cluster look like
// a loop. So such a run only counts as a loop if it is long and has left no key. Otherwise, its transactions are
// deletions, and runs has the whole.
func (s *search) joinLoops() (deletions, runs []Deletion) {
	later := newSurvivors()
	for key, v := range s.existing {
		if !s.omits(v.lease) {
			later.add(key, v)
		}
	}

	for _, run := range slices.Backward(splitRuns(s.transactions)) {
		switch whole := join(run, s.oldest); {
		case len(run) == 1 || allTimed(run) || later.emptiedBy(whole, len(run)):
			deletions = append(deletions, whole)
		default:
			runs = append(runs, whole)
			for _, d := range slices.Backward(run) {
				deletions = append(deletions, d)
			}
		}

		for _, d := range run {
			for _, r := range d.removed {
				later.add(r.key, r.version)
			}
		}
	}
	slices.Reverse(deletions)
	slices.Reverse(runs)
	return deletions, runs
}

// splitRuns divides transactions into runs that may be loops, and single ones.
func splitRuns(transactions []Deletion) (runs [][]Deletion) {
	for len(transactions) > 0 {
		n := 1
		for n < len(transactions) && continues(transactions[0], transactions[n-1], transactions[n]) {
			n++
		}
		if n < shortestLoop {
			n = 1
		}
		runs = append(runs, transactions[:n])
		transactions = transactions[n:]
	}
	return runs
}

// continues reports whether next can belong to the loop that goes from first to last.
func continues(first, last, next Deletion) bool {
	switch {
	case last.Last == 0 || next.Last == 0 || next.Before.Line != first.Before.Line || next.Live != first.Live:
		return false
	case (last.Keys == 1) != (next.Keys == 1): // another kind of command
		return false
	case next.created > first.Before.Revision: // the loop has not known these keys
		return false
	case last.Timed() && next.Timed():
		return next.NotBefore.Sub(last.NotBefore) <= undosource.LongestPause
	}
	return next.Last-last.Last <= longestGap
}

func allTimed(run []Deletion) bool {
	return !slices.ContainsFunc(run, func(d Deletion) bool { return !d.Timed() })
}

// join returns transactions as one deletion. oldest is the first state of the history.
func join(transactions []Deletion, oldest Point) Deletion {
	d := transactions[0]
	d.removed = slices.Clip(d.removed)
	for _, later := range transactions[1:] {
		d.Last = later.Last
		d.Until = later.Until
		for _, r := range later.removed {
			d.remove(r)
		}
	}

	atBeginning := d.Before.Line == oldest.Line && d.Before.Revision-oldest.Revision < longestGap
	d.Truncated = len(transactions) >= shortestLoop && atBeginning && d.newest <= oldest.Revision
	return d
}

// survivors has the lowest revisions that have created the keys which exist at some time after a transaction.
type survivors struct {
	oldest      int64
	byDirectory map[string]int64
}

func newSurvivors() *survivors {
	return &survivors{oldest: math.MaxInt64, byDirectory: map[string]int64{}}
}

func (s *survivors) add(key string, v version) {
	s.oldest = min(s.oldest, v.create)
	dir := directory(key)
	if oldest, found := s.byDirectory[dir]; !found || v.create < oldest {
		s.byDirectory[dir] = v.create
	}
}

// emptiedBy reports whether a run of n transactions is long, and has emptied its only directory or the whole selection.
func (s *survivors) emptiedBy(run Deletion, n int) bool {
	dir := directory(run.Prefix)
	if slices.ContainsFunc(run.removed, func(r removal) bool { return directory(r.key) != dir }) {
		return n >= shortestSweep && s.oldest > run.Before.Revision
	}
	oldest, found := s.byDirectory[dir]
	isLong := n >= shortestUntimed || run.Truncated
	return isLong && (!found || oldest > run.Before.Revision)
}
