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

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubelettest"
)

// WaitEtcd stops waiting for an etcd that keeps crashing.
func TestWaitEtcd(t *testing.T) {
	t.Parallel()
	silent := errors.New("no answer")
	never := func(context.Context) error { return silent }
	for name, tc := range map[string]struct {
		runtime controlplane.Runtime
		timeout time.Duration
		ask     func(context.Context) error
		want    error
	}{
		"ready":                    {kubelettest.Frozen{}, time.Minute, func(context.Context) error { return nil }, nil},
		"never ready":              {kubelettest.Frozen{}, 300 * time.Millisecond, never, silent},
		"exited three times":       {kubelettest.Etcd(cri.Container{State: cri.Exited, Attempt: 2, ExitCode: 1}), time.Hour, never, ErrEtcd},
		"exited once":              {kubelettest.Etcd(cri.Container{State: cri.Exited, Attempt: 0}), 300 * time.Millisecond, never, silent},
		"fourth container running": {kubelettest.Etcd(cri.Container{State: cri.Exited, Attempt: 2}, cri.Container{State: cri.Running, Attempt: 3}), 300 * time.Millisecond, never, silent},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newMachine(t)
			m.Old.Runtime, m.Serve = tc.runtime, tc.timeout
			err := m.WaitEtcd(t.Context(), m.Serve, tc.ask)
			if !errors.Is(err, tc.want) || tc.want != nil && (!errors.Is(err, ErrEtcd) || hint.Of(err) == "") {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	m := newMachine(t)
	if err := m.WaitEtcd(ctx, m.Serve, never); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}

// The API server is started first. The other clients follow even if it does not become ready.
func TestStartClients(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		kubeconfigs []string // none: WaitReady succeeds immediately
		err         error    // of the container runtime
	}{
		"ready":       {nil, nil},
		"never ready": {[]string{"/dev/null"}, nil},
		"not started": {nil, errors.New("the runtime does not answer")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.Kubeconfigs = tc.kubeconfigs
				kit.Must(t, m.Old.TakeOut(m.Part.Pods()...))
				kubelet := kubelettest.New(*m.Old)
				kubelet.RuntimeErr = tc.err
				kubelet.Boot(t)
				m.Old = &kubelet.Node
				if err := m.StartClients(t.Context()); !errors.Is(err, tc.err) {
					t.Errorf("got %v", err)
				}
				if in, err := m.OldEtcd().Enabled(); in || err != nil {
					t.Errorf("StartClients has enabled etcd: %v", err)
				}
				for _, p := range m.Part.Clients() {
					if in, err := m.Old.Where(p); !in || err != nil {
						t.Errorf("%s is not enabled: %v", p.Component, err)
					}
				}
				started := map[string]time.Time{}
				kubelet.Set(func() {
					for _, p := range kubelet.Sandboxes {
						started[kubelettest.ComponentOf(p)] = p.Created
					}
				})
				for name, at := range started {
					if first := started["kube-apiserver"]; tc.err == nil && name != "kube-apiserver" && !first.Before(at) {
						t.Errorf("%s was started at %s, and the API server at %s", name, at, first)
					}
				}
			})
		})
	}
}

// Whichever wait fails, and whatever the format of the log is, the error has its last line.
func TestErrorHasLog(t *testing.T) {
	t.Parallel()
	const line = "open /etc/own.yaml: no such file or directory"
	log := filepath.Join(t.TempDir(), "0.log")
	kit.Must(t, os.WriteFile(log, []byte("TIME stderr F starting\nTIME stderr F "+line+"\n"), 0o600))
	exited := cri.Container{State: cri.Exited, ExitCode: 1, Log: log}
	for name, containers := range map[string][]cri.Container{
		"exited":    {exited},
		"crashing":  {{State: cri.Exited, ExitCode: 1, Attempt: 5, Log: log}},
		"restarted": {{State: cri.Running, Attempt: 1}, exited},
		"hanging":   {{State: cri.Running, Log: log}},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t)
			m.Server, m.Kubeconfigs = "https://127.0.0.1:1", []string{filepath.Join(t.TempDir(), "missing")}
			var pods kubelettest.Frozen
			for _, p := range m.Part.Pods() {
				pod := cri.Pod{Name: p.Name + "-cp1", Namespace: p.Namespace, Static: true, Ready: true}
				for _, c := range containers {
					c.Name = p.Component
					pod.Containers = append(pod.Containers, c)
				}
				pods = append(pods, pod)
			}
			m.Old.Runtime = pods
			never := func(context.Context) error { return errors.New("no answer") }
			errs := []error{m.WaitEtcd(t.Context(), time.Second, never), m.WaitReady(t.Context())}
			if containers[0].State == cri.Exited {
				errs = append(errs, m.StartClients(t.Context()))
			}
			for i, err := range errs {
				if err == nil || !strings.Contains(err.Error(), line) {
					t.Errorf("%s, wait %d: %v", name, i, err)
				}
			}
		})
	}
}
