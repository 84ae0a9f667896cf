package controlplane

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// healthz starts a health port that first fails a number of times and then succeeds. It
// returns the address and the number of requests.
func healthz(t *testing.T, failures int64) (string, *atomic.Int64) {
	t.Helper()
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" {
			http.NotFound(w, r)
		} else if requests.Add(1) <= failures {
			http.Error(w, "[-]syncloop failed", http.StatusInternalServerError)
		}
	}))
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://"), &requests
}

// unused is an address without a server.
const unused = "127.0.0.1:1"

func TestFindKubelet(t *testing.T) {
	t.Parallel()
	const old, recent = 1000, 99950 // ticks; the machine has been up for 1000 s
	healthy, _ := healthz(t, 0)
	unhealthy, _ := healthz(t, 1<<40)
	for name, tc := range map[string]struct {
		ticks   int
		address string
		healthy bool
		message string
	}{
		"healthy":               {old, healthy, true, ""},
		"unhealthy":             {old, unhealthy, false, "syncloop failed"},
		"no health port":        {old, unused, false, "refused"},
		"invalid address":       {old, "nowhere:x:y", false, ""},
		"started, healthy":      {recent, healthy, true, ""},
		"started, then failing": {recent, unhealthy, false, "syncloop failed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProc(t)
			p.process(t, 42, "kubelet", "S", tc.ticks)
			limit := time.Minute
			if name == "started, then failing" {
				limit = time.Second // otherwise the check is repeated for 10 s
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			s, err := inspect(ctx, string(p), tc.address)
			kit.Must(t, err)
			if s.PID != 42 || (s.Healthy == nil) != tc.healthy {
				t.Fatalf("got %+v", s)
			}
			if !tc.healthy && (!errors.Is(s.Healthy, ErrKubeletUnhealthy) || !strings.Contains(s.Healthy.Error(), tc.message) && ctx.Err() == nil) {
				t.Errorf("got %v", s.Healthy)
			}
		})
	}
}

// TestStarting checks that the check is repeated only for a kubelet that has just started.
func TestStarting(t *testing.T) {
	t.Parallel()
	p := newProc(t)
	p.process(t, 42, "kubelet", "S", 99950)
	address, requests := healthz(t, 3)
	s, err := inspect(t.Context(), string(p), address)
	kit.Must(t, err)
	if s.Healthy != nil || requests.Load() != 4 {
		t.Errorf("%d requests: %v", requests.Load(), s.Healthy)
	}
	p.end(t, 42)
	p.process(t, 43, "kubelet", "S", 1000)
	address, requests = healthz(t, 3)
	if s, err = inspect(t.Context(), string(p), address); err != nil || s.Healthy == nil || requests.Load() != 1 {
		t.Errorf("%d requests: %v, %v", requests.Load(), s.Healthy, err)
	}
}

func TestFindNone(t *testing.T) {
	t.Parallel()
	if _, err := inspect(t.Context(), string(newProc(t)), unused); !errors.Is(err, ErrNoKubelet) {
		t.Errorf("got %v", err)
	}
}

// TestRestartKubelet checks that RestartKubelet waits until a new kubelet is healthy.
func TestRestartKubelet(t *testing.T) {
	t.Parallel()
	address, requests := healthz(t, 2)
	for name, tc := range map[string]struct {
		set func(*testing.T, proc)
		end func(*testing.T, proc, int) // ends the kubelet, and starts another one
	}{
		"another process": {
			func(t *testing.T, p proc) { p.process(t, 42, "kubelet", "S", 1000) },
			func(t *testing.T, p proc, pid int) { p.end(t, pid); p.process(t, 43, "kubelet", "S", 99000) },
		},
		"another process with the same ID": {
			func(t *testing.T, p proc) { p.process(t, 42, "kubelet", "S", 1000) },
			func(t *testing.T, p proc, pid int) { p.end(t, pid); p.process(t, 42, "kubelet", "S", 99000) },
		},
		"the old process becomes a zombie": {
			func(t *testing.T, p proc) { p.process(t, 42, "kubelet", "S", 1000) },
			func(t *testing.T, p proc, pid int) {
				p.end(t, pid)
				p.process(t, 42, "kubelet", "Z", 1000)
				p.process(t, 43, "kubelet", "S", 99000)
			},
		},
		"no kubelet was running": {
			func(*testing.T, proc) {},
			func(t *testing.T, p proc, pid int) {
				if pid != 0 {
					t.Errorf("process %d should end", pid)
				}
				p.process(t, 43, "kubelet", "S", 99000)
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProc(t)
			tc.set(t, p)
			kit.Must(t, restart(t.Context(), string(p), func(_ context.Context, pid int) error { tc.end(t, p, pid); return nil }, address))
		})
	}
	if requests.Load() != 2+4 {
		t.Errorf("%d requests", requests.Load())
	}
}

func TestRestartFails(t *testing.T) {
	t.Parallel()
	healthy, requests := healthz(t, 0)
	unhealthy, _ := healthz(t, 1<<40)
	refused := errors.New("unit not found")
	for name, tc := range map[string]struct {
		address string
		end     func(*testing.T, proc) error
		want    error
		message string
	}{
		"does not end":         {healthy, func(*testing.T, proc) error { return nil }, context.DeadlineExceeded, "process 42 has not ended"},
		"does not start again": {healthy, func(t *testing.T, p proc) error { p.end(t, 42); return nil }, ErrNoKubelet, ""},
		"cannot be ended":      {healthy, func(*testing.T, proc) error { return refused }, refused, ""},
		"starts, is unhealthy": {unhealthy, func(t *testing.T, p proc) error { p.end(t, 42); p.process(t, 43, "kubelet", "S", 99000); return nil }, ErrKubeletUnhealthy, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProc(t)
			p.process(t, 42, "kubelet", "S", 1000)
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			err := restart(ctx, string(p), func(context.Context, int) error { return tc.end(t, p) }, tc.address)
			if !errors.Is(err, ErrKubeletRestart) || !errors.Is(err, tc.want) || !strings.Contains(err.Error(), tc.message) {
				t.Errorf("got %v", err)
			}
		})
	}
	t.Cleanup(func() {
		if requests.Load() > 0 {
			t.Error("the health of the old kubelet was checked")
		}
	})
}
