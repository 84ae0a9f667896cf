package noderun

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubelettest"
)

// newStopped returns a node whose run has disabled the control plane, which was ready before. Call it in a synctest bubble.
func newStopped(t *testing.T) (*Machine, *kubelettest.Kubelet) {
	t.Helper()
	m := newMachine(t)
	m.Part.Served.Etcd = true
	m.Etcd.Endpoints = []string{"none://"} // every request fails without a connection
	kubelet := kubelettest.New(*m.Old)
	m.Old = &kubelet.Node
	kit.Must(t, m.Keep(t.Context()), m.TakeOut(t.Context()))
	kubelet.Boot(t)
	return m, kubelet
}

// disabled returns the manifests that are not in the kubelet's directory.
func disabled(m *Machine) (files []string) {
	for _, manifest := range m.Part.Manifests {
		if !IsThere(filepath.Join(m.Part.Folder, manifest.File)) {
			files = append(files, manifest.File)
		}
	}
	return files
}

func expectLeader() Return { return Return{Leaderless: func(context.Context) bool { return false }} }

// A rollback puts all manifests back before it waits for etcd, and leaves them there whatever fails.
func TestManifestsReturnFirst(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		fault  func(*kubelettest.Kubelet)
		within time.Duration
	}{
		"etcd does not answer":        {func(*kubelettest.Kubelet) {}, 2 * time.Second},
		"etcd does not start":         {func(k *kubelettest.Kubelet) { k.WithoutContainer[controlplane.Etcd] = true }, 2 * time.Second},
		"the runtime does not answer": {func(k *kubelettest.Kubelet) { k.RuntimeErr = cri.ErrUnreachable }, 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m, kubelet := newStopped(t)
				kubelet.Set(func() { tc.fault(kubelet) })
				ended := make(chan error)
				go func() { ended <- m.ServeAgain(t.Context(), expectLeader()) }()

				time.Sleep(tc.within)
				if files := disabled(m); len(files) > 0 {
					t.Errorf("disabled while the rollback waits: %q", files)
				}
				if err := <-ended; err == nil {
					t.Error("the rollback has succeeded without etcd")
				}
				if files := disabled(m); len(files) > 0 {
					t.Errorf("disabled after the rollback: %q", files)
				}
			})
		})
	}
}

// An earlier release may have stopped a node that has no certificates for its etcd. Its rollback can finish.
func TestRollbackWithoutCertificates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, kubelet := newStopped(t)
		m.Etcd = etcdclient.Config{Endpoints: []string{"https://127.0.0.1:1"}, CAFile: filepath.Join(t.TempDir(), "missing")}
		r := expectLeader()
		r.Announce = func(context.Context) {
			if files := disabled(m); len(files) != len(m.Part.Manifests) {
				t.Errorf("only %q are disabled during the announcement", files)
			}
		}
		kit.Must(t, m.ServeAgain(t.Context(), r))
		if running := kubelet.Running(); len(running) != len(m.Part.Manifests) {
			t.Errorf("running: %q", running)
		}
	})
}

// An API server that has crashed while it had no etcd gets a new pod, without the kubelet's back-off.
func TestCrashedAPIServerIsReset(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, kubelet := newStopped(t)
		kit.Must(t, m.All().Each(t.Context(), Component.Start))
		kubelet.Set(func() {
			for _, pod := range kubelet.Sandboxes {
				if kubelettest.ComponentOf(pod) == nodesetup.APIServerComponent {
					pod.Containers[0].State, pod.Containers[0].Attempt = cri.Exited, 5
				}
			}
		})
		kit.Must(t, m.resetAPIServer(t.Context()), m.Clients().Each(t.Context(), Component.Start))
		if starts := kubelet.Happened("start " + nodesetup.APIServerComponent); starts != 2 {
			t.Errorf("%d starts", starts)
		}
	})
}

// A unit is unblocked even if systemd does not answer, so that it starts after a reboot.
func TestUnitReturnsWithoutSystemd(t *testing.T) {
	t.Parallel()
	m := &Machine{Run: newRun(t), Part: &Part{Manifests: []Manifest{{Component: controlplane.Etcd, File: "etcd.service"}}}}
	m.host.Root = t.TempDir()
	kit.Must(t, os.MkdirAll(m.host.Path("/etc/systemd/system"), 0o755), m.OldEtcd().Disable(t.Context()))
	if err := m.ServeAgain(t.Context(), expectLeader()); err == nil {
		t.Error("the rollback has succeeded without systemd")
	}
	if enabled, err := m.OldEtcd().Enabled(); !enabled || err != nil {
		t.Errorf("the unit is still blocked: %v", err)
	}
}

func TestCheckRollback(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		fault func(*Machine, *kubelettest.Kubelet)
		want  string // in the error; "": there is none
	}{
		"no fault":   {func(*Machine, *kubelettest.Kubelet) {}, ""},
		"no runtime": {func(_ *Machine, k *kubelettest.Kubelet) { k.RuntimeErr = cri.ErrUnreachable }, "container runtime"},
		"no systemd": {func(m *Machine, _ *kubelettest.Kubelet) { m.Part.Manifests[0].Pod = "" }, "systemd"},
		"no certificate": {func(m *Machine, _ *kubelettest.Kubelet) {
			m.Etcd = etcdclient.Config{Endpoints: []string{"https://127.0.0.1:1"}, CAFile: m.host.Path("/ca.crt")}
		}, "ca.crt"},
		"a busy runtime": {func(_ *Machine, k *kubelettest.Kubelet) {
			k.RuntimeErr = cri.ErrUnreachable
			time.AfterFunc(time.Second/2, func() { k.Set(func() { k.RuntimeErr = nil }) })
		}, ""},
		"the run has stopped the node": {func(m *Machine, k *kubelettest.Kubelet) {
			k.RuntimeErr = errors.Join(cri.ErrUnreachable, m.Run.Intent("stop/manifests"))
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.host.Root = t.TempDir()
				m.Part.Manifests = []Manifest{m.Part.manifest(controlplane.Etcd)}
				kubelet := kubelettest.New(*m.Old)
				m.Old = &kubelet.Node
				tc.fault(m, kubelet)

				err := m.checkRollback(t.Context())
				if tc.want == "" {
					kit.Must(t, err)
				} else if !errors.Is(err, preflight.ErrPreflight) || !strings.Contains(err.Error(), tc.want) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}
