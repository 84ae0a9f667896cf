package noderestore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// tree returns the permissions and digests of all files in a directory.
func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	found := map[string]string{}
	kit.Must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		what := info.Mode().String()
		if info.Mode().IsRegular() {
			text, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			what += " " + noderun.Digest(text)
		}
		found[strings.TrimPrefix(path, dir)] = what
		return nil
	}))
	return found
}

func (w *world) staging(t *testing.T, mode noderun.Mode) (*Plan, *machine) {
	t.Helper()
	plan := w.plan(t, mode)
	m := bare(plan)
	return plan, m
}

// stage writes the data of the plan, and unstage leaves the node unchanged (I1, I3).
func TestStage(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		manifest string
		mode     noderun.Mode
	}{
		"kubeadm":                        {"kubeadm-1.37.yaml", noderun.ModeManifest},
		"swap":                           {"kubeadm-1.37.yaml", noderun.ModeSwap},
		"separate log directory":         {"patched.yaml", noderun.ModeManifest},
		"both below one volume":          {"by-hand.yaml", noderun.ModeManifest},
		"both below one volume, swapped": {"by-hand.yaml", noderun.ModeSwap},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld37(t, tc.manifest)
			before := tree(t, w.dir)
			plan, m := w.staging(t, tc.mode)
			if there, err := m.staged(t.Context()); there || err != nil {
				t.Fatalf("staged: %t, %v", there, err)
			}
			kit.Must(t, m.stage(t.Context()))
			if there, err := m.staged(t.Context()); !there || err != nil {
				t.Errorf("staged: %t, %v", there, err)
			}
			s, err := evidence.FromDataDir(t.Context(), plan.Node.NewData, plan.Node.NewWAL)
			kit.Must(t, err)
			if notation.IDField(s.ClusterID) != plan.Decision.ClusterID || s.Highest() != plan.Decision.Revision || s.MemberName != "cp1" {
				t.Errorf("made %+v", s)
			}
			kit.Must(t, m.stage(t.Context())) // the second call replaces the existing result
			kit.Must(t, m.unstage(t.Context()))
			kit.Must(t, m.unstage(t.Context()))
			if diff := cmp.Diff(before, tree(t, w.dir)); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A plan that was edited by hand is detected while the control plane is still running.
func TestStageRefusesAnotherRevision(t *testing.T) {
	t.Parallel()
	w := newWorld37(t, "kubeadm-1.37.yaml")
	plan, m := w.staging(t, noderun.ModeManifest)
	plan.Decision.Proof.Bump = 0
	if err := m.stage(t.Context()); !errors.Is(err, ErrPlan) {
		t.Errorf("got %v", err)
	}
}

// newWorld37 returns a node whose etcd has the same version as the snapshot.
func newWorld37(t *testing.T, manifest string, change ...string) *world {
	t.Helper()
	if manifest == "by-hand.yaml" {
		change = append(change, "etcd:v3.6.6", "etcd:v3.7.3")
	}
	return newWorld(t, manifest, single, change...)
}

// An etcd that does not run as root must be able to access the new directory.
func TestStageKeepsParents(t *testing.T) {
	t.Parallel()
	w := newWorld37(t, "by-hand.yaml")
	kit.Must(t, os.Chmod(w.path("/srv/etcd"), 0o751))
	plan, m := w.staging(t, noderun.ModeManifest)
	kit.Must(t, m.stage(t.Context()))
	if info, err := os.Stat(filepath.Dir(plan.Node.NewData)); err != nil || info.Mode().Perm() != 0o751 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
}

// After an interruption at any change, stage can be repeated or undone.
func TestStageKilled(t *testing.T) {
	t.Parallel()
	for name, manifest := range map[string]string{"separate log directory": "patched.yaml", "both below one volume": "by-hand.yaml"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld37(t, manifest)
			before := tree(t, w.dir)
			plan, m := w.staging(t, noderun.ModeManifest)
			count := stageInChild(t, plan, 0)
			kit.Must(t, m.unstage(t.Context()))
			if count < 15 {
				t.Fatalf("only %d changes: the boundary does not cover the work", count)
			}
			for _, n := range sample.Of(t, 3, sample.Numbers(1, count)) {
				stageInChild(t, plan, n)
				if n%2 == 0 { // for even numbers, complete stage before unstage
					if there, err := m.staged(t.Context()); err != nil {
						t.Error(err)
					} else if !there {
						kit.Must(t, m.stage(t.Context()))
					}
				}
				kit.Must(t, m.unstage(t.Context()))
				if diff := cmp.Diff(before, tree(t, w.dir)); diff != "" {
					t.Fatalf("killed at %d of %d: %s", n, count, diff)
				}
			}
		})
	}
}

// After an interruption at any change, unstage can be repeated.
func TestUnstageKilled(t *testing.T) {
	t.Parallel()
	for _, manifest := range sample.Of(t, 1, []string{"kubeadm-1.37.yaml", "patched.yaml", "by-hand.yaml"}) {
		t.Run(manifest, func(t *testing.T) {
			t.Parallel()
			w := newWorld37(t, manifest)
			before := tree(t, w.dir)
			_, m := w.staging(t, noderun.ModeManifest)
			for n := 1; ; n++ {
				kit.Must(t, m.stage(t.Context()))
				killed := m.killedAt(t, n, m.unstage)
				kit.Must(t, m.unstage(t.Context()))
				if diff := cmp.Diff(before, tree(t, w.dir)); diff != "" {
					t.Fatalf("killed at %d: %s", n, diff)
				}
				if !killed {
					if n < 3 {
						t.Fatalf("only %d changes", n)
					}
					return
				}
			}
		})
	}
}

// Other data at the paths of the new directories is neither removed nor changed (I3).
func TestKeepsOtherData(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		manifest string
		put      func(*testing.T, *world, *noderun.Part)
	}{
		"data of another cluster": {"kubeadm-1.37.yaml", func(t *testing.T, w *world, p *noderun.Part) { kit.Must(t, os.CopyFS(p.NewData, os.DirFS(p.OldData))) }},
		"a log of another cluster": {"patched.yaml", func(t *testing.T, w *world, p *noderun.Part) {
			kit.Must(t, os.MkdirAll(filepath.Dir(p.NewWAL), 0o700))
			kit.Must(t, os.CopyFS(p.NewWAL, os.DirFS(p.OldWAL)))
		}},
		"something else": {"kubeadm-1.37.yaml", func(t *testing.T, w *world, p *noderun.Part) {
			kit.Must(t, os.Mkdir(p.NewData, 0o700))
			kit.Must(t, os.WriteFile(filepath.Join(p.NewData, "precious"), []byte("x"), 0o600))
		}},
		"a database without a log": {"kubeadm-1.37.yaml", func(t *testing.T, w *world, p *noderun.Part) {
			kit.Must(t, os.MkdirAll(filepath.Dir(datadir.DBPath(p.NewData)), 0o700))
			text, err := os.ReadFile(datadir.DBPath(p.OldData))
			kit.Must(t, err)
			kit.Must(t, os.WriteFile(datadir.DBPath(p.NewData), text, 0o600))
		}},
		"a file": {"kubeadm-1.37.yaml", func(t *testing.T, w *world, p *noderun.Part) {
			kit.Must(t, os.WriteFile(p.NewData, []byte("x"), 0o600))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld37(t, tc.manifest)
			plan, m := w.staging(t, noderun.ModeManifest)
			tc.put(t, w, &plan.Node)
			before := tree(t, w.dir)
			if err := m.stage(t.Context()); err == nil {
				t.Error("stage has overwritten other data")
			} else if errors.Is(err, restore.ErrTarget) && hint.Of(err) == "" {
				t.Errorf("no hint: %v", err)
			}
			_ = m.unstage(t.Context()) // it may return an error, because it cannot determine to which cluster the data belongs
			if diff := cmp.Diff(before, tree(t, w.dir)); diff != "" {
				t.Error(diff)
			}
		})
	}
}
