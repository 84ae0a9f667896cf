package soundness

import (
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// CheckValues reads the state of a snapshot, and checks it for [Undo] or [Read]. These commands have no flags that accept a
// finding, so the hint names a command that makes a copy without it.
func CheckValues(ctx context.Context, f *snapshot.File, use Use) (State, error) {
	s, err := OfFile(ctx, f)
	if err != nil {
		return s, err
	}

	err = s.Check(use)
	unverified := hint.SnapshotX("save", "unverified.db").Flag("from", f.Name())
	if errors.Is(err, ErrAlarm) {
		return s, hint.New(err, "%s, use this copy: %s", AlarmAdvice, unverified.Switch(AllowFlag))
	}
	return s, hint.New(err, "use another snapshot; if there is none, accept that any value may be wrong, and use this copy: %s", unverified.Switch("skip-hash-check"))
}
