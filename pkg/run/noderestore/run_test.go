package noderestore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// A run that cannot begin is finished immediately, so that it does not block the next one. Nothing has
// changed on the node.
func TestRunThatCannotBegin(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	plan := w.plan(t, noderun.ModeManifest)
	plan.Node.Folder = w.path("/nowhere") // a directory without manifests
	before := tree(t, w.dir)
	folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
	kit.Must(t, err)
	defer folder.Close()
	for range 2 {
		run, err := Run(t.Context(), folder, plan, noderun.Options{Progress: quiet{}})
		if err == nil || run == nil {
			t.Fatalf("got %v, %v", run, err)
		}
		if state := run.State(); state.Outcome != journal.RolledBack || errors.Is(err, journal.ErrUnfinished) {
			t.Errorf("%+v, %v", state, err)
		}
		run.Close()
	}
	if after := tree(t, w.dir); len(after) != len(before) {
		t.Errorf("something has changed: %v", after)
	}
}

// A run that was interrupted before its first step can be rolled back, even if the node has changed since
// then.
func TestRollbackOfNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	m := w.machine(t, w.plan(t, noderun.ModeManifest))
	kit.Must(t, os.RemoveAll(w.path("/etc")))
	kit.Must(t, Rollback(t.Context(), m.Run, noderun.Options{Progress: quiet{}}))
	if state := m.Run.State(); state.Outcome != journal.RolledBack {
		t.Errorf("%+v", state)
	}
}

// If a plan was carried out before, a second run must not mistake the data that etcd is using for the
// remains of an interrupted process (I3).
func TestRunTwice(t *testing.T) {
	t.Parallel()
	for _, manifest := range []string{"kubeadm-1.37.yaml", "patched.yaml"} { // patched.yaml has a separate log directory
		w := newWorld37(t, manifest)
		plan, m := w.staging(t, noderun.ModeManifest)
		kit.Must(t, m.stage(t.Context()))
		before := tree(t, w.dir)
		folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
		kit.Must(t, err)
		defer folder.Close()
		if run, err := Run(t.Context(), folder, plan, noderun.Options{Progress: quiet{}}); run != nil || !errors.Is(err, restore.ErrTarget) {
			t.Errorf("%s: got %v, %v", manifest, run, err)
		}
		if diff := cmp.Diff(before, tree(t, w.dir)); diff != "" {
			t.Error(diff)
		}
	}
}

// Resume and Rollback return ErrFinished for a finished run, and do not change it.
func TestFinished(t *testing.T) {
	t.Parallel()
	m := newWorld(t, "kubeadm-1.37.yaml", single).machine(t, &Plan{})
	kit.Must(t, errors.Join(m.Run.Intent("a/b"), m.Run.Undoing("a/b"), m.Run.Undone("a/b"), m.Run.Finish(journal.RolledBack)))
	for name, do := range map[string]func() error{
		"resume":   func() error { return Resume(t.Context(), m.Run, noderun.Options{}) },
		"rollback": func() error { return Rollback(t.Context(), m.Run, noderun.Options{}) },
	} {
		if err := do(); !errors.Is(err, noderun.ErrFinished) || !strings.Contains(err.Error(), "rolled back") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Abandon moves all manifests back into the kubelet's directory, etcd's with the new data directory, and
// leaves no other directories.
func TestAbandon(t *testing.T) {
	t.Parallel()
	for _, mode := range []noderun.Mode{noderun.ModeManifest, noderun.ModeSwap} {
		w := newWorld(t, "kubeadm-1.37.yaml", single)
		m := w.machine(t, w.plan(t, mode))
		kit.Must(t, m.Keep(t.Context()))
		kit.Must(t, m.takeOut(t.Context()))
		if mode == noderun.ModeManifest {
			kit.Must(t, m.edit(t.Context()))
		}
		if err := m.abandon(t.Context()); !errors.Is(err, journal.ErrOrder) {
			t.Errorf("%s: abandoned a run that is not committed: %v", mode, err)
		}
		kit.Must(t, errors.Join(m.Run.Intent("a/b"), m.Run.Done("a/b"), m.Run.Commit()))
		kit.Must(t, m.abandon(t.Context()))
		if state := m.Run.State(); state.Outcome != journal.Abandoned {
			t.Errorf("%s: %+v", mode, state)
		}
		for _, manifest := range m.Part.Manifests {
			text, err := os.ReadFile(filepath.Join(m.Part.Folder, manifest.File))
			kit.Must(t, err)
			changed := mode == noderun.ModeManifest && manifest.Component == controlplane.Etcd
			if (noderun.Digest(text) != manifest.SHA256) != changed || changed != strings.Contains(string(text), m.Part.NewData) {
				t.Errorf("%s: %s: %s", mode, manifest.File, text)
			}
		}
		if _, err := os.Stat(filepath.Dir(m.Part.Parked)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: the directory for disabled manifests still exists: %v", mode, err)
		}
	}
}

func TestOldData(t *testing.T) {
	t.Parallel()
	for _, mode := range []noderun.Mode{noderun.ModeManifest, noderun.ModeSwap} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml", single)
			m := w.machine(t, w.plan(t, mode))
			kit.Must(t, errors.Join(m.Run.Intent("a/b"), m.Run.Done("a/b")))
			if _, err := OldDataOf(m.Run); !errors.Is(err, ErrNotCommitted) {
				t.Errorf("not committed: %v", err)
			}
			if mode == noderun.ModeSwap {
				kit.Must(t, m.stage(t.Context()))
				kit.Must(t, m.swap(t.Context()))
			}
			kit.Must(t, m.Run.Commit())
			before := tree(t, w.dir)
			old, err := OldDataOf(m.Run)
			kit.Must(t, err)
			path, err := old.Snapshot(t.Context(), nil)
			kit.Must(t, err)
			if again, err := old.Snapshot(t.Context(), nil); again != path || err != nil {
				t.Errorf("the second time: %s, %v", again, err)
			}
			if after := tree(t, w.dir); len(after) != len(before) { // the snapshot is next to the runs, and so not in w.dir
				t.Errorf("something has changed: %v", after)
			}
			s, err := evidence.FromSnapshot(path)
			kit.Must(t, err)
			if want := w.facts.Data.Source.Proven; s.Proven != want || old.Mode != mode {
				t.Errorf("revision %d, want %d; mode %s", s.Proven, want, old.Mode)
			}
		})
	}
}

// A host without etcd has no old data, and each way back that it names is a command that works.
func TestOldDataWithoutEtcd(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	plan := w.plan(t, noderun.ModeManifest)
	plan.Node.OldData, plan.Node.NewData = "", ""
	m := w.machine(t, plan)
	kit.Must(t, errors.Join(m.Run.Intent("a/b"), m.Run.Done("a/b"), m.Run.Commit()))
	want := "kubectl etcd-restore rollback " + plan.Decision.ID + " --to-old-data"
	if _, err := OldDataOf(m.Run); !errors.Is(err, ErrNoOldData) || !strings.Contains(hint.Of(err), want) {
		t.Errorf("%v, %s", err, hint.Of(err))
	}
	if got := wayBack(plan, m.Run.Name).String(); got != want {
		t.Errorf("the way back is %q, want %q", got, want)
	}
}

// OldDataOf finds the old data after a later rejoin has moved it because it needed the same path.
func TestOldDataMoved(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", single)
	m := w.machine(t, w.plan(t, noderun.ModeManifest))
	kit.Must(t, errors.Join(m.Run.Intent("a/b"), m.Run.Done("a/b"), m.Run.Commit()))
	aside := m.Part.OldData + "-replaced"
	folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{})
	kit.Must(t, err)
	defer folder.Close()
	rejoin, err := folder.Create(fmt.Appendf(nil, `{"aside": %q, "node": {"newDataDir": %q}}`, aside, m.Part.OldData))
	kit.Must(t, err)
	defer rejoin.Close()
	kit.Must(t, os.CopyFS(filepath.Join(filepath.Dir(m.Run.Dir()), "20991231T000000Z-aaaaaa"), os.DirFS(rejoin.Dir())))
	for _, want := range []string{m.Part.OldData, aside} {
		old, err := OldDataOf(m.Run)
		kit.Must(t, err)
		if dir, _ := old.Dirs(); dir != want {
			t.Errorf("%s, not %s", dir, want)
		}
		if want == m.Part.OldData {
			kit.Must(t, os.Rename(m.Part.OldData, aside))
		}
	}
}

// The old data of one member of three may lack acknowledged writes, so no snapshot is made from it.
func TestOldDataOfSeveral(t *testing.T) {
	t.Parallel()
	m := newWorld(t, "kubeadm-1.37.yaml", three)
	plan, err := Make(t.Context(), m.facts, m.request(noderun.ModeManifest))
	kit.Must(t, err)
	work := m.machine(t, plan)
	kit.Must(t, errors.Join(work.Run.Intent("a/b"), work.Run.Done("a/b"), work.Run.Commit()))
	old, err := OldDataOf(work.Run)
	kit.Must(t, err)
	path, err := old.Snapshot(t.Context(), nil)
	if !errors.Is(err, salvage.ErrNoMajority) || hint.Of(err) == "" {
		t.Errorf("%s, %v", path, err)
	}
	if _, err := os.Stat(old.file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a snapshot exists: %v", err)
	}
}

// The steps that other programs search for in a journal exist.
func TestSteps(t *testing.T) {
	t.Parallel()
	for _, step := range []string{StepGo, StepManifests, StepReady} {
		if !slices.Contains(Steps(), step) {
			t.Errorf("a restore has no step %s: %v", step, Steps())
		}
	}
}
