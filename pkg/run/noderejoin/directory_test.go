package noderejoin

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// If the log is in a separate directory, moving old data needs two renames. After an interruption at any
// change, in both directions, the move can be completed. etcd can never start with only the data or only
// the log (I2).
func TestMoveAsideKilled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := &machine{Machine: &noderun.Machine{Part: &noderun.Part{
		Mode:    noderun.ModeSwap,
		OldData: filepath.Join(dir, "data"), NewData: filepath.Join(dir, "data-aside"),
		OldWAL: filepath.Join(dir, "wal"), NewWAL: filepath.Join(dir, "wal-aside"),
	}}}
	db, log := datadir.DBPath(m.Part.OldData), filepath.Join(m.Part.OldWAL, datadir.WALName(0, 0))
	for _, file := range []string{db, log} {
		kit.Must(t, os.MkdirAll(filepath.Dir(file), 0o700))
		kit.Must(t, os.WriteFile(file, nil, 0o600))
	}
	before := names(t, dir)
	kit.Must(t, m.makeDirectory(t.Context()))
	after := names(t, dir)
	kit.Must(t, m.removeDirectory(t.Context()))
	check := func() {
		inPlace, err := os.ReadDir(m.Part.OldWAL)
		barred := err == nil && len(inPlace) == 2
		if noderun.IsThere(db) != noderun.IsThere(log) && !barred {
			t.Errorf("etcd would find %v", names(t, dir))
		}
	}
	for n, killed := 1, true; killed; n++ {
		killed = m.killedAt(t, n, check, m.makeDirectory)
		kit.Must(t, m.makeDirectory(t.Context()))
		if diff := cmp.Diff(after, names(t, dir)); diff != "" {
			t.Fatalf("killed at %d, then again: %s", n, diff)
		}
		killed = m.killedAt(t, n, check, m.removeDirectory) || killed
		kit.Must(t, m.removeDirectory(t.Context()))
		if diff := cmp.Diff(before, names(t, dir)); diff != "" {
			t.Fatalf("back, killed at %d, then again: %s", n, diff)
		}
	}
}

// killedAt calls a function and interrupts it at its n-th change. It calls check before each change. It
// returns false if there are fewer changes.
func (m *machine) killedAt(t *testing.T, n int, check func(), do func(context.Context) error) (killed bool) {
	t.Helper()
	defer func() { m.FS = durable.FS{} }()
	return kit.BrokenOff(t, n, func(boundary func(op, path string)) error {
		m.FS.Boundary = func(op, path string) {
			check()
			boundary(op, path)
		}
		return do(t.Context())
	})
}

// names returns the paths of all files and directories below a directory.
func names(t *testing.T, dir string) (found []string) {
	t.Helper()
	kit.Must(t, filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		found = append(found, path)
		return err
	}))
	return found
}

// Existing data at the path in kubeadm's configuration is moved aside, and a rollback moves it back, even
// after an interruption at any change.
func TestFollowKilled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := &machine{plan: &Plan{Aside: filepath.Join(dir, "etcd-aside")}, Machine: &noderun.Machine{Part: &noderun.Part{
		Mode: noderun.ModeManifest, OldData: filepath.Join(dir, "etcd-restored"), NewData: filepath.Join(dir, "etcd"),
	}}}
	for _, data := range []string{m.Part.OldData, m.Part.NewData} {
		kit.Must(t, os.MkdirAll(datadir.SnapDir(data), 0o700))
		kit.Must(t, os.WriteFile(datadir.DBPath(data), []byte(data), 0o600))
	}
	before := names(t, dir)
	for n, killed := 1, true; killed; n++ {
		killed = m.killedAt(t, n, func() {}, m.makeDirectory)
		kit.Must(t, m.makeDirectory(t.Context()))
		if text, err := os.ReadFile(datadir.DBPath(m.plan.Aside)); err != nil || string(text) != m.Part.NewData || noderun.IsThere(datadir.SnapDir(m.Part.NewData)) {
			t.Fatalf("killed at %d, then again: %v", n, names(t, dir))
		}
		killed = m.killedAt(t, n, func() {}, m.removeDirectory) || killed
		kit.Must(t, m.removeDirectory(t.Context()))
		if diff := cmp.Diff(before, names(t, dir)); diff != "" {
			t.Fatalf("back, killed at %d, then again: %s", n, diff)
		}
	}
}

// A mount point cannot be renamed, so its old data moves into a directory in it. Other files on that disk stay.
func TestMoveInMountKilled(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := &machine{Machine: &noderun.Machine{Part: &noderun.Part{Mode: noderun.ModeSwap, OldData: dir, NewData: filepath.Join(dir, "replaced-1")}}}
	kit.Must(t, os.MkdirAll(datadir.SnapDir(dir), 0o700), os.WriteFile(datadir.DBPath(dir), nil, 0o600), os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
	before := names(t, dir)
	for n, killed := 1, true; killed; n++ {
		killed = m.killedAt(t, n, func() {}, m.makeDirectory)
		kit.Must(t, m.makeDirectory(t.Context()))
		if noderun.IsThere(filepath.Join(dir, member)) || !noderun.IsThere(datadir.DBPath(m.Part.NewData)) {
			t.Fatalf("killed at %d, then again: %v", n, names(t, dir))
		}
		killed = m.killedAt(t, n, func() {}, m.removeDirectory) || killed
		kit.Must(t, m.removeDirectory(t.Context()))
		if diff := cmp.Diff(before, names(t, dir)); diff != "" {
			t.Fatalf("back, killed at %d, then again: %s", n, diff)
		}
	}
}

// The directory of a backup job stays in its place, and a rollback keeps what the job has saved meanwhile. That includes
// the rollback of a run of an earlier version, which has renamed the whole data directory.
func TestForeignFilesStay(t *testing.T) {
	t.Parallel()
	for _, renamed := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "etcd")
		part := &noderun.Part{Mode: noderun.ModeSwap, OldData: dir, NewData: dir + "-aside"}
		m := &machine{Machine: &noderun.Machine{Part: part}}
		backups, saved := filepath.Join(dir, "backups"), filepath.Join(dir, "nightly.db")
		kit.Must(t, os.MkdirAll(datadir.SnapDir(dir), 0o700), os.Mkdir(backups, 0o700))
		want := append(names(t, filepath.Dir(dir)), saved)
		if renamed {
			kit.Must(t, os.Rename(dir, part.NewData))
		}
		kit.Must(t, m.makeDirectory(t.Context()))
		if !renamed && !noderun.IsThere(backups) {
			t.Error("the directory of the job has moved")
		}
		kit.Must(t, os.WriteFile(saved, nil, 0o600), m.removeDirectory(t.Context()))
		if diff := cmp.Diff(want, names(t, filepath.Dir(dir))); diff != "" {
			t.Errorf("renamed: %t: %s", renamed, diff)
		}
	}
}
