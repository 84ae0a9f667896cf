package noderestore

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/syscalls"
)

func TestMain(m *testing.M) {
	syscalls.Begin()
	runNode()
	kit.Mortal(stagePlan)
	wal.SegmentSizeBytes = 16 << 10 // small segments for the small logs of these tests; must be set before parallel tests start
	os.Exit(m.Run())
}

// stagePlan stages the plan that a file contains.
func stagePlan(file string, boundary func(op, path string)) error {
	encoded, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	plan, err := Decode(encoded)
	if err != nil {
		return err
	}
	m := bare(plan)
	m.FS.Boundary = boundary
	return m.stage(context.Background())
}

// stageInChild stages a plan in a child process that is killed at its killAt-th change. If the process is
// not killed, stageInChild returns the number of changes.
func stageInChild(t *testing.T, plan *Plan, killAt int) int {
	t.Helper()
	file := filepath.Join(t.TempDir(), "plan.json")
	text, err := plan.Encode()
	kit.Must(t, err, os.WriteFile(file, text, 0o600))
	return kit.KilledAt(t, killAt, file)
}
