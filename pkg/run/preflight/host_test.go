package preflight_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestIsPrivilegedUser(t *testing.T) {
	t.Parallel()
	try(t, "IsPrivilegedUser", map[string]wrong{
		"somebody": {change: fact(func(f *node.Facts) { f.Root = false }), want: fails("belong to root")},
	})
}

// TestNoRunInProgress uses runs of every kind, made by package journal in the directory of the node.
func TestNoRunInProgress(t *testing.T) {
	t.Parallel()
	in := func(leave func(*testing.T, *journal.Folder, *journal.Run)) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			w.mkdir(t, filepath.Dir(nodesetup.DefaultRuns))
			folder, err := journal.Open(w.node.Path(nodesetup.DefaultRuns), journal.Options{})
			kit.Must(t, err)
			run, err := folder.Create([]byte("{}"))
			kit.Must(t, err)
			kit.Must(t, run.Intent("stage"))
			leave(t, folder, run)
		}
	}
	try(t, "NoRunInProgress", map[string]wrong{
		"a completed run": {change: in(func(t *testing.T, f *journal.Folder, r *journal.Run) {
			kit.Must(t, r.Done("stage"))
			kit.Must(t, r.Finish(journal.Complete))
			r.Close()
			f.Close()
		})},
		"an unfinished run": {
			change: in(func(_ *testing.T, f *journal.Folder, r *journal.Run) { r.Close(); f.Close() }),
			want:   fails("a restore, rejoin or rebuild is not finished"),
		},
		"a run that is rolled back": {
			change: in(func(t *testing.T, f *journal.Folder, r *journal.Run) {
				kit.Must(t, r.Undoing("stage"))
				r.Close()
				f.Close()
			}),
			want: fails("a restore, rejoin or rebuild is not finished"),
		},
		"one at work": {
			change: in(func(t *testing.T, f *journal.Folder, r *journal.Run) {
				kit.Must(t, r.Done("stage"))
				kit.Must(t, r.Finish(journal.Complete))
				r.Close()
				t.Cleanup(f.Close)
			}),
			want: fails("another process is already running"),
		},
		"a colleague at work": {
			change: in(func(t *testing.T, f *journal.Folder, r *journal.Run) {
				r.Close()
				t.Cleanup(f.Close)
			}),
			want: fails("another process is already running: run 2"),
		},
		"a damaged one": {
			change: func(t *testing.T, w *world) {
				in(func(_ *testing.T, f *journal.Folder, r *journal.Run) {
					kit.Must(t, os.WriteFile(filepath.Join(r.Dir(), "plan.json"), []byte("other"), 0o600))
					r.Close()
					f.Close()
				})(t, w)
			},
			want: fails("the restore record is damaged"),
		},
		"a folder that is none": {
			change: func(t *testing.T, w *world) { w.write(t, nodesetup.DefaultRuns, "x") },
			want:   fails("not a directory"),
		},
	})
}

func TestKubelet(t *testing.T) {
	t.Parallel()
	try(t, "Kubelet", map[string]wrong{
		"stopped": {
			change: fact(func(f *node.Facts) { f.Kubelet.Err = hint.New(controlplane.ErrNoKubelet, "systemctl start kubelet") }),
			want:   fails("not running"),
		},
		"ill": {
			change: fact(func(f *node.Facts) {
				f.Kubelet.State.Healthy = hint.New(controlplane.ErrKubeletUnhealthy, "journalctl -u kubelet")
			}),
			want: fails("not healthy"),
		},
		"looks at no folder": {
			change: func(t *testing.T, w *world) {
				w.write(t, "/var/lib/kubelet/config.yaml", "kind: KubeletConfiguration\n")
			},
			want: fails("runs no static pods"),
		},
		"no configuration": {
			change: func(t *testing.T, w *world) { kit.Must(t, os.Remove(w.node.Path("/var/lib/kubelet/config.yaml"))) },
			want:   fails("configuration of the kubelet"),
		},
		"looks elsewhere": {
			change: fact(func(f *node.Facts) { f.Kubelet.Config.StaticPodPath = "/etc/elsewhere" }),
			want:   fails("the kubelet watches"),
		},
		"the same by a link": {change: func(t *testing.T, w *world) {
			kit.Must(t, os.Symlink("kubernetes", w.node.Path("/etc/k8s")))
			w.facts = func(f *node.Facts) { f.Kubelet.Config.StaticPodPath = "/etc/k8s/manifests/" }
		}},
	})
}

func TestNodeStatus(t *testing.T) {
	t.Parallel()
	try(t, "NodeStatus", map[string]wrong{
		"the disk of the database is not mounted": {
			change: fact(func(f *node.Facts) {
				f.Unmounted = []disk.Mount{{Path: "/var/lib/etcd", Source: "/dev/sdb1", From: "/etc/fstab", Command: "mount /var/lib/etcd"}}
			}),
			want: fails("/var/lib/etcd is not mounted"),
		},
	})
}

func TestContainerRuntime(t *testing.T) {
	t.Parallel()
	try(t, "ContainerRuntime", map[string]wrong{
		"silent": {
			change: fact(func(f *node.Facts) {
				f.Runtime.Err = hint.New(errors.Join(cri.ErrUnreachable), "systemctl status containerd")
			}),
			want: fails("no answer"),
		},
	})
}

func TestAdminKubeconfig(t *testing.T) {
	t.Parallel()
	try(t, "AdminKubeconfig", map[string]wrong{
		"none": {
			change: func(t *testing.T, w *world) { kit.Must(t, os.Remove(w.node.Path("/etc/kubernetes/admin.conf"))) },
			want:   fails("admin.conf"),
		},
		"no kubeconfig": {
			change: func(t *testing.T, w *world) { w.write(t, "/etc/kubernetes/admin.conf", "PRIVATE") },
			want:   fails("not a kubeconfig"),
		},
		"the second will do": {change: func(t *testing.T, w *world) {
			kit.Must(t, os.Rename(w.node.Path("/etc/kubernetes/admin.conf"), w.node.Path("/etc/kubernetes/super-admin.conf")))
		}},
		"a given kubeconfig": {change: func(t *testing.T, w *world) {
			kit.Must(t, os.Rename(w.node.Path("/etc/kubernetes/admin.conf"), w.node.Path("/root/admin.conf")))
			w.request.Kubeconfigs = []string{w.node.Path("/root/admin.conf")}
		}},
	})
}

func TestImages(t *testing.T) {
	t.Parallel()
	try(t, "Images", map[string]wrong{
		"one is missing": {
			change: fact(func(f *node.Facts) { f.Runtime.Missing = []string{"registry.k8s.io/etcd:3.7.3-0"} }),
			want:   fails("registry.k8s.io/etcd:3.7.3-0"),
		},
	})
}

// TestSnapshotElsewhere checks that a snapshot which is not on the node yet is not read, nor is a file
// at its path. The needed space is computed from its announced size.
func TestSnapshotElsewhere(t *testing.T) {
	t.Parallel()
	elsewhere := func(size int64) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			kit.Must(t, os.WriteFile(w.snapshot, []byte("another file"), 0o600))
			w.request.Snapshot.Elsewhere, w.request.Snapshot.Size = true, size
			w.request.TargetVersion = "3.7"
		}
	}
	try(t, "SnapshotIntegrity", map[string]wrong{
		"left out": {change: elsewhere(1000), want: skips("not on this node yet"), also: []string{"SnapshotOrigin", "Encryption"}},
	})
	try(t, "FreeSpace", map[string]wrong{
		"as much as no disk has": {change: elsewhere(1 << 60), want: fails("free"), also: []string{"SnapshotIntegrity", "SnapshotOrigin", "Encryption", "Quota"}},
	})
	try(t, "Quota", map[string]wrong{
		"too much": {change: elsewhere(1 << 60), want: []finding{{preflight.Error, "--quota-backend-bytes"}}, also: []string{"SnapshotIntegrity", "SnapshotOrigin", "Encryption", "FreeSpace"}},
	})
}

// TestSkippedForAbsentSnapshot checks that no check calls a snapshot unreadable which has only not arrived yet.
func TestSkippedForAbsentSnapshot(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml")
	w.request.Snapshot.Elsewhere, w.request.Snapshot.Size = true, 1000
	results, _ := w.results(t)

	skipped := map[string]string{}
	for _, r := range results {
		if r.Severity == preflight.Skipped {
			skipped[r.Check] = r.What
		}
	}
	if want := skipped["SnapshotIntegrity"]; want == "" || skipped["SnapshotOrigin"] != want {
		t.Errorf("the reasons differ: %q", skipped)
	}
}
