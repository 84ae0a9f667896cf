package repair

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// If the log has lost its end, nothing confirms the later records on the pages, and some of them are missing. But a tree up to
// an anchor and the rest of the log still give a state that the cluster has had.

// endsBefore reports whether a root has applied entries that the log has lost.
func (s *summary) endsBefore(at *root) bool { return s.Log != nil && at.index > s.last }

// tryEarlier is Try for the state at the end of a damaged log. It prefers the roots that the log reaches, because their leases
// and users are closer to that state.
func (r *Remains) tryEarlier(ctx context.Context, roots []*root, to uint64, replay func(*Plan) error) error {
	if !r.mayHaveLostEnd(roots) {
		return ErrRefuted
	}
	return r.tryPlans(ctx, roots, to, replay,
		func(p *Plan) bool { return r.log.continues(p.root) && p.prepareEarlier() },
		func(p *Plan) bool { return r.log.endsBefore(p.root) && p.prepareEarlier() })
}

// mayHaveLostEnd reports whether the pages may continue the history of the log.
func (r *Remains) mayHaveLostEnd(roots []*root) bool {
	last, found := r.log.anchorBefore(maxRevision, r.log.last)
	switch {
	case !found:
		return false
	case r.log.isCutShort():
		return true
	case logcheck.SinceEmpty(r.log.Info): // etcd may have begun this log next to the pages of its lost data
		return slices.ContainsFunc(roots, func(at *root) bool { return at.current && r.log.endsBefore(at) })
	}
	return slices.ContainsFunc(roots, r.log.endsBefore) || r.highestSeen() > last.revision
}

func (s *summary) isCutShort() bool { return s.Info.Damage != nil && s.Info.Damage.CutShort }

// prepareEarlier reports whether the replay gives exactly the keys of the log's last entry. Doubts about leases and users
// remain, because the lost entries may have changed them.
func (p *Plan) prepareEarlier() bool {
	p.earlier = true
	if len(p.damaged) > 0 || len(p.disputed) > 0 || p.authLost {
		return false
	}
	if !p.keepUpToAnchor() || p.contradicted() {
		return false
	}
	p.prepareReplay()
	return p.knowsRefusals() && p.knowsLastLeases() && p.knowsLastRules()
}

// knowsLastLeases reports whether it is known for each put that no page confirms whether its lease existed. A lease that no root
// has may have ended before the log, or in its lost entries.
func (p *Plan) knowsLastLeases() bool {
	for id, l := range p.log.leases {
		if id == 0 || l.usedBefore <= p.confirmedUpTo() {
			continue
		}
		if len(l.events) > 0 && l.events[0].grants {
			return false
		}
		if _, stored := p.buckets[schema.LeaseBucket][leaseKey(id)]; !stored || !slices.ContainsFunc(p.roots, func(at *root) bool { return at.hasLease(id) }) {
			return false
		}
	}
	return true
}

func (at *root) hasLease(id int64) bool {
	leases, _ := at.bucket(schema.LeaseBucket)
	return leases[leaseKey(id)] != nil
}

// knowsLastRules reports whether alarms and permissions from the lost entries cannot affect a change that no page confirms.
func (p *Plan) knowsLastRules() bool {
	if !p.log.endsBefore(p.root) || p.log.changesIn(p.confirmedUpTo(), p.to) == 0 {
		return true
	}
	if p.hasAlarms() {
		return false
	}
	return !p.usesAuth() || p.log.lastByUser <= p.confirmedUpTo()
}

// finishEarlier stores the report in the database at path. If the user wants the later writes, too, it keeps the records for
// the mixture, and returns ErrRefuted.
func (p *Plan) finishEarlier(path string, done replayed) (Result, error) {
	laterRoot := slices.ContainsFunc(p.roots, p.log.endsBefore)
	omitted := p.log.changesIn(p.to, p.log.last) // by the user
	laterPages := laterRoot || p.highestSeen() > done.revision+omitted
	if !laterPages && !p.log.isCutShort() {
		return Result{}, fmt.Errorf("%w: the WAL has lost nothing", ErrRefuted)
	}
	if laterPages && p.keepLater {
		p.keepExact(done)
		return Result{}, fmt.Errorf("%w: the pages have later writes", ErrRefuted)
	}

	loss := p.lossAfter(done.revision)
	loss.Doubts = append(loss.Doubts, "leases, users and roles are not checked, and may be those of a later revision")
	if earlier, err := schema.ParseLoss(p.buckets[schema.LossBucket][schema.LossKey]); err == nil {
		loss.Doubts = append(loss.Doubts, earlier.Warning())
	}
	return Result{Loss: loss}, StoreLoss(path, loss)
}

// keepExact lets the replayed state fill the holes of a mixture. The log has not written the later records, so it cannot
// contradict them.
func (p *Plan) keepExact(done replayed) {
	later := span{position{main: done.revision + 1}, everything().to}
	p.exact = &root{compacted: done.compacted, tree: &tree{records: slices.Concat(p.kept, done.added), holes: spans{later}}}
	if done.compacted == p.root.finished {
		p.exact.finished = p.root.finished
	}

	for rec := range p.records() {
		if rec.main > done.revision {
			rec.garbled = false
		}
	}

	p.garbleStrays()
	p.findMalformed()
	for _, at := range p.roots {
		at.tree = nil
	}
}

// lossAfter returns the report for the exact state at a revision. It names the keys that the pages change afterwards.
func (r *Remains) lossAfter(revision int64) *schema.Loss {
	latest := map[keyID]*record{}
	for rec := range r.records() {
		if rec.main <= revision || rec.key == 0 {
			continue
		}
		if other := latest[rec.key]; other == nil || other.before(rec.position) {
			latest[rec.key] = rec
		}
	}

	var created, changed, deleted []string
	for key, rec := range latest {
		switch {
		case rec.deletion:
			deleted = append(deleted, r.names[key])
		case rec.keyValue().Create > revision:
			created = append(created, r.names[key])
		default:
			changed = append(changed, r.names[key])
		}
	}

	loss := newLoss(revision)
	loss.Exact = true
	loss.Missing = lostKeys(created)
	loss.Stale = lostKeys(changed)
	loss.Revived = lostKeys(deleted)
	loss.StaleBefore = revision + 1 // for programs that do not know Exact
	loss.Doubts = []string{unknownEnd}
	if seen := r.highestSeen(); seen > revision {
		loss.Revisions = []schema.LostRevisions{{From: revision + 1, To: seen}}
	}
	return loss
}

// LossAfter returns the report for the exact state at a revision, if the pages of the database at path are ahead of it.
func LossAfter(ctx context.Context, path string, revision int64) (loss *schema.Loss, err error) {
	err = probe(path, func(r *Remains, f *file) error {
		r.addPages(ctx, f)
		loss = r.lossAfter(revision)
		return ctx.Err()
	})
	return loss, err
}
