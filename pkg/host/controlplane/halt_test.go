package controlplane_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubelettest"
)

// Halt leaves no sandbox or container of the pods in the runtime, whatever the kubelet and the runtime do.
// It restarts the kubelet only if necessary.
func TestHalt(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		set      func(*machine)
		restarts int
		atMost   time.Duration
	}{
		"no problems":               {func(*machine) {}, 0, 2 * time.Second},
		"slow to finish with pods":  {func(m *machine) { m.ReleaseDelay = 4 * time.Second }, 0, 6 * time.Second},
		"never finishes with pods":  {func(m *machine) { m.ReleaseDelay = time.Hour }, 1, 8 * time.Second},
		"ignores removed manifests": {func(m *machine) { m.MissesRemoval = true }, 1, 8 * time.Second},
		"starts one pod again":      {func(m *machine) { m.Again[controlplane.Etcd] = 1 }, 0, 4 * time.Second},
		"starts all pods again": {func(m *machine) {
			m.Again["kube-apiserver"], m.Again["kube-scheduler"], m.Again[controlplane.Etcd] = 2, 1, 3
		}, 0, 6 * time.Second},
		"removal refused for a while":          {func(m *machine) { m.Refusals["kube-apiserver"] = 20 }, 0, 4 * time.Second},
		"ignores SIGTERM":                      {func(m *machine) { m.IgnoresSIGTERM["kube-apiserver"] = true }, 0, 5 * time.Second},
		"ignores SIGTERM, and removal refused": {func(m *machine) { m.IgnoresSIGTERM["kube-apiserver"], m.Refusals["kube-scheduler"] = true, 60 }, 0, 7 * time.Second},
		"a sandbox without a container":        {func(m *machine) { m.WithoutContainer[controlplane.Etcd] = true }, 0, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				tc.set(m)
				m.Boot(t)
				begun := time.Now()
				kit.Must(t, m.TakeOut(all()...))
				kit.Must(t, m.Halt(t.Context(), all()...))
				if took := time.Since(begun); took > tc.atMost {
					t.Errorf("it took %s, more than %s", took, tc.atMost)
				}
				left, err := m.Find(t.Context(), all()...)
				kit.Must(t, err)
				if len(left) > 0 {
					t.Errorf("still in the runtime: %+v", left)
				}
				if got := m.Happened("restart"); got != tc.restarts {
					t.Errorf("the kubelet was restarted %d times, want %d", got, tc.restarts)
				}
				m.Well(t)
			})
		})
	}
}

// A kubelet that has not finished with a pod may start it again long after Halt's last check. If the
// kubelet were restarted at that moment, it would keep the container forever.
func TestHaltLooksBeforeTheRestart(t *testing.T) {
	t.Parallel()
	for name, late := range map[string]time.Duration{"before the restart": 5 * time.Second, "before it finishes with the pod": 100 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.Boot(t)
				kit.Must(t, m.TakeOut(all()...))
				m.Set(func() { m.MissesRemoval = true })
				uid := ""
				for _, p := range m.Sandboxes {
					if kubelettest.ComponentOf(p) == controlplane.Etcd {
						uid = p.UID
					}
				}
				time.AfterFunc(late, func() {
					m.Set(func() {
						m.StartPod(uid, controlplane.Etcd)
						m.MissesRemoval = late > time.Second
					})
				})
				kit.Must(t, m.Halt(t.Context(), all()...))
				if running := m.Running(); len(running) > 0 {
					t.Errorf("still running: %v", running)
				}
				m.Well(t)
			})
		})
	}
}

// A slow kubelet creates a pod from a manifest that was enabled only for a moment, after the manifest is
// disabled again.
func TestHaltBehind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.Boot(t)
		kit.Must(t, m.TakeOut(all()...))
		kit.Must(t, m.Halt(t.Context(), all()...))
		m.Set(func() { m.PodDelay, m.MissesRemoval = 300*time.Millisecond, true })
		time.AfterFunc(2*time.Second, func() { m.Set(func() { m.MissesRemoval = false }) })
		kit.Must(t, m.PutIn(pod(controlplane.Etcd)))
		time.Sleep(50 * time.Millisecond)
		kit.Must(t, m.TakeOut(all()...))
		kit.Must(t, m.Halt(t.Context(), all()...))
		if running := m.Running(); len(running) > 0 {
			t.Errorf("still running: %v", running)
		}
		if got := m.Happened("start etcd"); got != 2 {
			t.Errorf("etcd was started %d times, not 2", got)
		}
		m.Well(t)
	})
}

// ProveStopped also stops pods that a slow kubelet has started after Halt (I6). It fails if they are
// started again and again.
func TestProveStopped(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		set  func(*machine)
		want error
	}{
		"stopped":                 {func(*machine) {}, nil},
		"started late":            {func(m *machine) { m.StartPod("late", controlplane.Etcd) }, nil},
		"removal always refused":  {func(m *machine) { m.StartPod("late", controlplane.Etcd); m.Refusals[controlplane.Etcd] = 1 << 30 }, controlplane.ErrNotStopped},
		"runtime does not answer": {func(m *machine) { m.RuntimeErr = errDown }, errDown},
		"runtime answers later": {func(m *machine) {
			m.RuntimeErr = errDown
			time.AfterFunc(time.Second, func() { m.Set(func() { m.RuntimeErr = nil }) })
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := stopped(t)
				m.Set(func() { tc.set(m) })
				if name == "started late" {
					if err := m.Stopped(t.Context(), all()...); !errors.Is(err, controlplane.ErrNotStopped) {
						t.Errorf("got %v although etcd is running", err)
					}
				}
				if err := m.ProveStopped(t.Context(), all()...); !errors.Is(err, tc.want) {
					t.Errorf("got %v, want %v", err, tc.want)
				}
				if running := m.Running(); len(running) > 0 {
					t.Errorf("still running: %v", running)
				}
				m.Well(t)
			})
		})
	}
}

var errDown = errors.New("no answer")

// Halt stops the clients of etcd simultaneously, and etcd after them.
func TestHaltOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.MissesRemoval = true // so that the pods are stopped through the runtime
		m.IgnoresSIGTERM["kube-apiserver"], m.IgnoresSIGTERM["kube-scheduler"] = true, true
		m.Boot(t)
		kit.Must(t, m.TakeOut(all()...))
		begun := time.Now()
		kit.Must(t, m.Halt(t.Context(), pod(controlplane.Etcd), pod("kube-apiserver"), pod("kube-scheduler")))
		var stops []string
		for _, l := range m.Log {
			if l == "stop etcd" || l == "stop kube-apiserver" || l == "stop kube-scheduler" {
				stops = append(stops, l)
			}
		}
		if len(stops) != 3 || stops[2] != "stop etcd" {
			t.Errorf("stopped in the order %v", stops)
		}
		if took := time.Since(begun); took > 10*time.Second {
			t.Errorf("it took %s", took)
		}
		m.Well(t)
	})
}

// Halt does not touch pods with similar names.
func TestHaltTouchesNothingElse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		container := func(name string) []cri.Container { return []cri.Container{{Name: name, State: cri.Running}} }
		otherPods := []cri.Pod{
			{ID: "1", Name: "etcd-backup-xyz", Namespace: "kube-system", Ready: true, Containers: container("etcd")},                // not a static pod
			{ID: "2", Name: "etcd-foo-cp1", Namespace: "kube-system", Static: true, Ready: true, Containers: container("etcd-foo")}, // another component
			{ID: "3", Name: "etcd-cp1", Namespace: "other", Static: true, Ready: true, Containers: container("etcd")},
			{ID: "4", Name: "etcdbackup-cp1", Namespace: "kube-system", Static: true, Ready: true, Containers: container("etcd")},
			{ID: "5", Name: "etcd", Namespace: "kube-system", Static: true, Ready: true, Containers: container("etcd")},
			{ID: "6", UID: "dddd", Name: "etcd-events-cp1", Namespace: "kube-system", Static: true, Ready: true, Containers: container("etcd")},
		}
		m.Others = []string{"etcd-events"}
		for _, p := range otherPods {
			m.Add(p)
		}
		// Directories of other pods that the kubelet has not finished with.
		for _, dir := range []string{"0f5a-api-pod/containers/etcd", "aaaa/containers/etcd-foo", "bbbb", "cccc/volumes", "dddd/containers/etcd"} {
			kit.Must(t, os.MkdirAll(filepath.Join(m.PodDirs, dir), 0o700))
		}
		m.Boot(t)
		kit.Must(t, m.TakeOut(all()...))
		kit.Must(t, m.Halt(t.Context(), all()...))
		if diff := cmp.Diff(otherPods, m.Sandboxes); diff != "" {
			t.Error(diff)
		}
		if m.Happened("restart") > 0 {
			t.Error("the kubelet was restarted because of another pod's directory")
		}
	})
}

// Halt refuses to stop an enabled pod, because the kubelet would start it again.
func TestHaltRefuses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.Boot(t)
		kit.Must(t, m.TakeOut(pod("kube-apiserver")))
		if err := m.Halt(t.Context(), all()...); !errors.Is(err, controlplane.ErrManifest) {
			t.Errorf("got %v", err)
		}
		if m.Happened("stop etcd")+m.Happened("stop kube-scheduler") > 0 {
			t.Errorf("something was stopped: %v", m.Log)
		}
	})
}

// Halt stops waiting after a limited time, and the error contains the cause.
func TestHaltEnds(t *testing.T) {
	t.Parallel()
	down, broken := errors.New("no answer"), errors.New("the kubelet did not restart")
	for name, tc := range map[string]struct {
		set    func(*machine)
		want   error
		atMost time.Duration
	}{
		"runtime down":                 {func(m *machine) { m.RuntimeErr = down }, down, 25 * time.Second},
		"removal always refused":       {func(m *machine) { m.Refusals["kube-apiserver"] = 1 << 30 }, controlplane.ErrRunning, 25 * time.Second},
		"etcd is always started again": {func(m *machine) { m.Again[controlplane.Etcd] = 1 << 30 }, controlplane.ErrRunning, 50 * time.Second},
		"kubelet does not restart":     {func(m *machine) { m.MissesRemoval, m.RestartErr = true, broken }, broken, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.Boot(t)
				m.Set(func() { tc.set(m) })
				kit.Must(t, m.TakeOut(all()...))
				begun := time.Now()
				if err := m.Halt(t.Context(), all()...); !errors.Is(err, tc.want) {
					t.Errorf("got %v, want %v", err, tc.want)
				}
				if took := time.Since(begun); took > tc.atMost {
					t.Errorf("it took %s", took)
				}
				m.Well(t)
			})
		})
	}
}

// A pod that cannot be removed does not affect the other pods: each of them gets its grace period before
// SIGKILL.
func TestHaltStopsTheOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		m.MissesRemoval = true // so that the pods are stopped through the runtime
		m.IgnoresSIGTERM["kube-apiserver"], m.Refusals["kube-scheduler"] = true, 1<<30
		m.Boot(t)
		kit.Must(t, m.TakeOut(all()...))
		if err := m.Halt(t.Context(), all()...); !errors.Is(err, controlplane.ErrRunning) {
			t.Errorf("got %v", err)
		}
		if running := m.Running(); len(running) > 0 {
			t.Errorf("still running: %v", running)
		}
	})
}

// Halt returns soon after its context ends, and another call completes the work.
func TestHaltCancelled(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{0, 30 * time.Millisecond, time.Second, 3 * time.Second, 6 * time.Second} {
		t.Run(after.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.MissesRemoval, m.IgnoresSIGTERM[controlplane.Etcd] = true, true
				m.Boot(t)
				kit.Must(t, m.TakeOut(all()...))
				ctx, cancel := context.WithTimeout(t.Context(), after)
				defer cancel()
				begun := time.Now()
				err := m.Halt(ctx, all()...)
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v", err)
				}
				if took := time.Since(begun); took > after+100*time.Millisecond {
					t.Errorf("it returned %s after the context ended", took-after)
				}
				kit.Must(t, m.Halt(t.Context(), all()...))
				if running := m.Running(); len(running) > 0 {
					t.Errorf("still running: %v", running)
				}
				m.Well(t)
			})
		})
	}
}

// Halt works if the kubelet's directory for pods does not exist.
func TestHaltWithoutPodDirs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		kit.Must(t, os.Remove(m.PodDirs))
		kit.Must(t, m.TakeOut(all()...))
		kit.Must(t, m.Halt(t.Context(), all()...))
		if slices.Contains(m.Log, "restart") {
			t.Error("the kubelet was restarted")
		}
	})
}
