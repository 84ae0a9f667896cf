package etcdrestore

import (
	"errors"
	"fmt"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// TestExitCodes checks that the result of a run determines the exit code, not its cause.
func TestExitCodes(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		err  error
		want exitcode.Code
	}{
		"rolled back":           {fmt.Errorf("%w: %w", workflow.ErrRolledBack, snapshot.ErrCorrupt), exitcode.RolledBack},
		"stuck":                 {fmt.Errorf("%w: %w", workflow.ErrStuck, workflow.ErrRolledBack), exitcode.NeedsPerson},
		"other steps":           {workflow.ErrPhases, exitcode.NeedsPerson},
		"committed":             {workflow.ErrCommitted, exitcode.Refused},
		"locked":                {journal.ErrLocked, exitcode.Refused},
		"unfinished and broken": {fmt.Errorf("%w: %w", journal.ErrUnfinished, journal.ErrCorrupt), exitcode.Refused},
		"no run":                {journal.ErrNoRun, exitcode.BadUsage},
		"damaged run":           {journal.ErrCorrupt, exitcode.Integrity},
		"unsafe folder":         {journal.ErrFolder, exitcode.Refused},
		"preflight, damage":     {errors.Join(preflight.ErrPreflight, snapshot.ErrCorrupt), exitcode.Integrity},
		"preflight, unfinished": {errors.Join(preflight.ErrPreflight, snapshot.ErrCorrupt, journal.ErrUnfinished), exitcode.Refused},
		"two quorums":           {preflight.OldVoters{Running: []string{"cp2"}, All: 1}.Check(), exitcode.Refused},
		"anything":              {errors.New("disk on fire"), exitcode.Failed},
	} {
		if got := exitcode.Of(tc.err, exitTable()); got != tc.want {
			t.Errorf("%s: %d, want %d", name, got, tc.want)
		}
	}
}
