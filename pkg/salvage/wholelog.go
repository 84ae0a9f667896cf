package salvage

import (
	"context"
	"errors"
	"hash/maphash"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
)

// checkWholeLog compares all keys of the chosen database with a replay of the log on an empty one, if the log has the cluster's
// whole history. They differ if etcd was started on a replaced database, even if it has compacted all other signs since.
func (e *election) checkWholeLog(ctx context.Context, cfg Config) error {
	w := e.winner
	trusted := w.dbErr == nil && w.db != "" && w.origin.Doubt == "" && e.base == nil
	appliedAsLogged := w.appliedFrom == 0 && w.forced() == 0 && w.applied() <= w.log.LastIndex
	if !trusted || !w.origin.Restarted || !appliedAsLogged || !logcheck.SinceEmpty(w.log) {
		return nil
	}

	same, err := w.equalsLog(ctx, cfg)
	if errors.Is(err, ErrReplay) && !errors.Is(err, durable.ErrNoSpace) && !errors.As(err, new(syscall.Errno)) {
		return nil // the database makes these entries unnecessary, so they must not prevent a salvage
	}
	if err == nil && !same {
		w.origin.DoubtKeys()
	}
	return err
}

// equalsLog reports whether the entries that the database has applied lead from an empty database to the same keys.
func (m *member) equalsLog(ctx context.Context, cfg Config) (bool, error) {
	d, err := newDraft(cfg.Output)
	if err != nil {
		return false, err
	}
	defer d.discard()

	logOnly := *m
	logOnly.database = database{}
	done, err := logOnly.replay(ctx, d.out.Part(), m.applied(), nil, cfg)
	if err != nil {
		return false, d.out.Explain(err)
	}
	if done.revision != m.revision {
		return false, nil
	}

	seed := maphash.MakeSeed()
	logOnly.db = d.out.Part()
	want, err := logOnly.sumAt(ctx, m.revision, seed)
	if err != nil {
		return false, err
	}
	got, err := m.sumAt(ctx, m.revision, seed)
	return got == want, err
}
