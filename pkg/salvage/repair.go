package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// repaired is a database that was rebuilt from damaged ones, with the log replayed on it.
type repaired struct {
	draft
	damage error        // why no database could be used
	loss   *schema.Loss // nil: nothing is lost
}

// isExact reports whether the result is the state at the end of a log that has lost later entries.
func (r *repaired) isExact() bool { return r.loss != nil && r.loss.Exact }

// isMixture reports whether the cluster may never have had the state of the result. r may be nil.
func (r *repaired) isMixture() bool { return r != nil && r.loss != nil && !r.loss.Exact }

// needsRepair reports whether no intact database fits the winner's log.
func (e *election) needsRepair() bool {
	w := e.winner
	return w.dbErr != nil && !errors.Is(w.dbErr, ErrConflict) && (e.base == nil || w.own.dbErr != nil)
}

// repair rebuilds the winner's database from the pages of all members. If they have no keys, it asks for a snapshot
// first, because the log alone only has the recent keys.
func (e *election) repair(ctx context.Context, cfg Config) error {
	w := e.winner
	remains := repair.New()
	defer remains.Close()

	cfg.Progress.Start("searching all pages", -1)
	defer cfg.Progress.Finish()
	for _, m := range e.members {
		if err := scan(ctx, m.own.db, remains.Add); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return addHint(err)
		}
	}

	if !remains.HasRecords() && !cfg.AllowDataLoss && e.base == nil {
		return nil
	}

	damage := w.own.dbErr
	if damage == nil {
		damage = w.dbErr
	}

	w.resetWithLog(w.pieces[0]) // includes the dropped pieces again, if the log is damaged in the middle
	e.extend(w)
	if err := remains.ReadLog(ctx, w.logForRepair()); err != nil {
		return addHint(err)
	}
	if !e.baseIsOwn {
		if err := addOlder(ctx, remains, cfg.Base); err != nil {
			return err
		}
	}

	var err error
	if w.reachedIndex, err = remains.Reached(w.reachedIndex); err != nil {
		return err
	}
	if err := e.chooseAgain(); err != nil {
		return err
	}

	if e.repaired, err = w.rebuild(ctx, cfg, remains, e.target(cfg), ""); err != nil {
		return err
	}
	e.repaired.damage = damage
	if e.repaired.isExact() && w.whyNoVote() == "" {
		w.reach.BeyondLog = fmt.Sprintf("its WAL ends at revision %d, before the pages of its db", e.repaired.revision)
	}

	if e.repaired.loss != nil && e.repaired.keys == 0 && !remains.HasRecords() {
		return nothingLeft(damage)
	}
	return e.chooseAgain()
}

// chooseAgain counts the votes with what is now known of the winner's database.
func (e *election) chooseAgain() error {
	e.winner.noVote = e.winner.whyNoVote()
	return e.choose(e.winner)
}

// addOlder lets the snapshot at path fill holes. path may be "".
func addOlder(ctx context.Context, remains *repair.Remains, path string) error {
	if path == "" {
		return nil
	}
	err := scan(ctx, path, remains.AddOlder)
	if errors.Is(err, repair.ErrForeign) {
		return badBase(fmt.Errorf("%.0w%s: %w", ErrConflict, path, err))
	}
	return err
}

// logForRepair returns m.log in the form that package repair reads. If etcd has skipped entries, it begins after them,
// because only that part describes the database.
func (m *member) logForRepair() *repair.Log {
	info := repair.Since(m.log, m.appliedFrom)
	log := &repair.Log{Dir: m.dir.WALDir, Info: info, Each: m.requestsFrom(info.FirstIndex)}
	if info.FirstIndex > m.log.FirstIndex {
		// A guess can take lost keys from the earlier requests. They prove nothing, so Info still excludes them.
		log.Longer = &repair.Log{Dir: log.Dir, Info: info, Each: m.requestsFrom(m.log.FirstIndex)}
	}
	return log
}

// requestsFrom returns a function that visits the requests from an entry on, except those that etcd may have skipped.
func (m *member) requestsFrom(first uint64) func(context.Context, func(uint64, *pb.InternalRaftRequest)) error {
	return func(ctx context.Context, visit func(uint64, *pb.InternalRaftRequest)) error {
		restartTerm, _ := m.log.TermOf(m.appliedFrom)
		log := m.readSteps(ctx, first, m.log.LastIndex)
		for next := range log.steps {
			skipped := next.entry.GetIndex() < m.appliedFrom && next.entry.GetTerm() == restartTerm
			if next.request != nil && !skipped {
				visit(next.entry.GetIndex(), next.request)
			}
		}
		return log.err
	}
}

// rebuild replays the log, up to an entry, on the best plan that the replay confirms. doubt is a reason why no result
// is complete, or "".
func (m *member) rebuild(ctx context.Context, cfg Config, remains *repair.Remains, to uint64, doubt string) (*repaired, error) {
	r := &repaired{}
	err := remains.Try(ctx, repair.Goal{To: to, Doubt: doubt, KeepLater: cfg.AllowDataLoss}, func(plan *repair.Plan) (err error) {
		r.discard() // the draft of a refuted plan
		if r.draft, err = newDraft(cfg.Output); err != nil {
			return err
		}
		return r.out.Explain(m.tryPlan(ctx, cfg, plan, to, r))
	})
	if err != nil && !errors.Is(err, durable.ErrNoSpace) {
		err = explainReplay(err)
	}
	if err != nil {
		r.discard() // not in the callback, because Try leaves that with a panic if a source becomes unreadable
		return nil, err
	}
	return r, nil
}

func (m *member) tryPlan(ctx context.Context, cfg Config, plan *repair.Plan, to uint64, r *repaired) error {
	path := r.out.Part()
	cfg.Progress.Start("rebuilding", -1)
	err := plan.Write(ctx, path, cfg.Progress.Add)
	cfg.Progress.Finish()
	if err != nil {
		return err
	}

	m.database = database{db: path, comparedFrom: plan.ComparedFrom}
	if m.log != nil { // a single file has none
		m.owner = m.log.MemberID
	}
	if err := m.database.read(); err != nil {
		return err
	}
	m.db = cmp.Or(plan.Source(), m.own.db)

	if err := m.checkVersions(); err != nil {
		return err
	}
	if r.replayed, err = m.replay(ctx, path, max(to, m.applied()), plan, cfg); err != nil {
		return err
	}

	result, err := plan.Finish(ctx, path)
	r.loss = result.Loss
	r.keys -= result.Removed
	return err
}
