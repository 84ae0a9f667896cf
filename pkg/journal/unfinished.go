package journal

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
)

// Unfinished returns ErrUnfinished with the command that finishes the run, or nil if the run is finished.
func (s Summary) Unfinished() error {
	err := fmt.Errorf("%w: %s", ErrUnfinished, s.Name)
	switch {
	case s.Err != nil:
		return hint.New(fmt.Errorf("%w: %w", err, s.Err), "inspect its files, and move them away if you do not need them: kubectl etcd-restore node runs %s", s.Name)
	case s.State.Outcome != "":
		return nil
	case s.State.GoingBack:
		return hint.New(err, "finish the rollback: kubectl etcd-restore node rollback %s", s.Name)
	case s.State.Committed:
		return hint.New(err, "it can no longer be rolled back, finish it: kubectl etcd-restore node resume %s", s.Name)
	}
	return hint.New(err, "finish it: kubectl etcd-restore node resume %[1]s; or roll it back: kubectl etcd-restore node rollback %[1]s", s.Name)
}
