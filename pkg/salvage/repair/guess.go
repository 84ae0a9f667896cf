package repair

import (
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// This file plans a partial result, after all attempts at a complete one have failed. A plan starts from a root, which is
// the state of a file after one commit. It keeps the records (puts and deletions) up to the log entry keysAt, and etcd's
// code replays the later entries. A hole is a range of revisions whose records are lost.

// guess returns a plan for a partial result that ends at the entry to. It fills the holes of the best root from other
// trees, then from unreachable leaves, and then from the log.
//
// It leaves as many entries as possible to the replay, which knows all of etcd's rules. The caller sets final if such a
// replay has contradicted the pages. Then the plan keeps all records, and the replay changes no key.
func (r *Remains) guess(ctx context.Context, roots []*root, to uint64, final bool) (*Plan, error) {
	p := r.leastDoubtful(roots, to)
	fillers := roots
	if r.exact != nil { // the proven state at the end of a damaged log
		fillers = append([]*root{r.exact}, roots...)
	}

	t := r.filled(p.root, fillers)
	p.guessed = true
	p.kept = t.records
	p.holes = t.holes
	p.adoptOrphans()

	origin := r.origin(p.root)
	if r.shifted {
		origin.Doubt = shiftDoubt
	}
	if origin.Doubt != "" {
		p.doubt("%s", origin.Doubt)
	}

	if final || !p.cutForReplay(origin.Repeats) {
		p.final = true
		p.keysAt = max(to, p.root.index)
	}
	p.setLeases()

	err := p.compare(ctx)
	contradictsLog := errors.Is(err, snapshot.ErrCorrupt)
	if contradictsLog {
		p.doubt("%v", err)
	} else if err != nil {
		return nil, err
	}
	p.unconfirmed = contradictsLog || t.stale || origin.Doubt != "" || r.lacksLogFor(p.root)

	if r.log.Log != nil && len(p.holes) > 0 {
		aheadOfLog := p.keysAt > r.log.last // so compare could not look for missing changes
		mayLackChanges := contradictsLog || p.final || aheadOfLog
		if err := p.guessFromLog(ctx, mayLackChanges); err != nil {
			return nil, err
		}
	}

	p.prepareReplay()
	return p, nil
}

// lacksLogFor reports whether the log is missing or ends before a root, so that it cannot show whether the last commits
// have reached the disk. A snapshot needs no log, because it is written in one piece.
func (r *Remains) lacksLogFor(at *root) bool {
	if r.log.Log != nil {
		return r.log.endsBefore(at)
	}
	return at.file == nil || !at.file.isSnapshot()
}

// leastDoubtful returns a plan for the root with the fewest doubts about its small buckets, such as users and members.
// roots begins with the most promising one, and only a root with the same compaction can replace that.
func (r *Remains) leastDoubtful(roots []*root, to uint64) *Plan {
	if len(roots) == 0 {
		return r.newPlan(roots, r.substituteRoot(), to)
	}
	best := r.newPlan(roots, roots[0], to)
	for _, at := range roots[1:] {
		p := r.newPlan(roots, at, to)
		if len(p.doubts) < len(best.doubts) && at.compacted == best.root.compacted {
			best = p
		}
	}
	return best
}

// substituteRoot returns a root for a database that has lost all root pages. Its whole tree is a hole. It takes the small
// buckets from the older snapshot, if the user has given one.
func (r *Remains) substituteRoot() *root {
	compacted := r.estimateCompaction()
	at := &root{
		compacted: compacted,
		finished:  compacted,
		tree:      &tree{holes: spans{everything()}, cutShort: true},
	}

	if older := r.olderRoot(); older != nil {
		at.file = older.file
		at.headers = older.headers
		if !r.precedesLog(older) { // otherwise its index belongs to the log from before a restore
			at.index = older.index
			at.term = older.term
		}
	}
	return at
}

// estimateCompaction returns the highest revision that appears to be compacted. A compaction leaves gaps between
// the revisions in an intact leaf. The last request for a compaction in the log counts, too, if the pages reach its revision.
func (r *Remains) estimateCompaction() (compacted int64) {
	for _, n := range r.nodes() {
		for i := 1; n.intact && i < len(n.records); i++ {
			if n.records[i].main > n.records[i-1].main+1 {
				compacted = max(compacted, n.records[i].main-1)
			}
		}
	}
	if r.log.compacted <= r.highestSeen() {
		return max(compacted, r.log.compacted)
	}
	return compacted
}

// cutForReplay chooses the entry after which the replay begins, and drops the later records. It returns false, and drops
// nothing, if there is no such entry.
//
// It prefers the last anchor (a revision whose entry is known) before the first hole that the replay can fill.
// Otherwise it cuts at the end of the root's tree. aheadOfIndex is set if that tree has writes of later entries.
func (p *Plan) cutForReplay(aheadOfIndex bool) bool {
	latestCut := p.root.index
	if aheadOfIndex || !p.log.continues(p.root) { // the replay cannot begin at the root, but it may at a later anchor
		latestCut = p.to
	}

	for _, hole := range p.holes {
		a, found := p.log.anchorBefore(hole.from.main, latestCut)
		replayable := found && a.index >= p.log.first && a.revision >= p.root.compacted
		replayReachesRoot := p.root.index <= p.to
		if replayable && replayReachesRoot && !p.holes.has(position{main: a.revision}) {
			p.cut(a)
			return true
		}
	}

	nothingToReplay := p.root.current && p.root.index >= p.to
	if !p.log.continues(p.root) && !nothingToReplay {
		return false
	}
	return p.cutAtEnd(p.follow(p.root))
}
