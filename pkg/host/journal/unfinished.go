package journal

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Unfinished returns ErrUnfinished with the command that finishes the run, or nil if the run is finished.
func (s Summary) Unfinished() error {
	err := fmt.Errorf("%w: %s", ErrUnfinished, s.Name)
	switch {
	case s.Err != nil:
		return hint.New(fmt.Errorf("%w: %w", err, s.Err), "inspect its files, and move them away if you do not need them: %s", hint.OnNode("runs", s.Name))
	case s.State.Outcome != "":
		return nil
	case s.State.GoingBack:
		return hint.New(err, "finish the rollback: %s", hint.OnNode("rollback", s.Name))
	case s.State.Committed:
		return hint.New(err, "it can no longer be rolled back, finish it: %s", hint.OnNode("resume", s.Name))
	}
	return hint.New(err, "finish it: %s; or roll it back: %s", hint.OnNode("resume", s.Name), hint.OnNode("rollback", s.Name))
}
