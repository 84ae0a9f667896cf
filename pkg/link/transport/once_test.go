package transport_test

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// attempt makes an attempt whose command would end with a code, and returns the code of the answer.
func attempt(ctx context.Context, t *testing.T, r transport.Once, dir string, code int) int {
	t.Helper()
	a, err := r.Do(ctx, dir, func() transport.OnceAnswer { return transport.OnceAnswer{Code: code} })
	kit.Must(t, err)
	return a.Code
}

func TestSecondAttempt(t *testing.T) {
	t.Parallel()
	const ranAgain = 99
	for name, c := range map[string]struct {
		dropped    bool
		code, want int
	}{
		"after a success":                {false, 0, 0},
		"after a failure":                {false, 4, 4},
		"after a success despite a drop": {true, 0, 0},
		"after an interruption":          {true, 1, ranAgain},
	} {
		ctx, drop := context.WithCancel(t.Context())
		if c.dropped {
			drop()
		}
		r, dir := transport.NewOnce(), t.TempDir()
		attempt(ctx, t, r, dir, c.code)
		drop()
		if got := attempt(t.Context(), t, r, dir, ranAgain); got != c.want {
			t.Errorf("%s: code %d, want %d", name, got, c.want)
		}
	}
}

func TestSimultaneousAttempts(t *testing.T) {
	t.Parallel()
	r, dir := transport.NewOnce(), t.TempDir()
	var runs atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			a, err := r.Do(t.Context(), dir, func() transport.OnceAnswer {
				time.Sleep(20 * time.Millisecond) // the other attempts may arrive meanwhile
				return transport.OnceAnswer{Code: int(runs.Add(1))}
			})
			if err != nil || a.Code != 1 {
				t.Errorf("the answer of run %d: %v", a.Code, err)
			}
		})
	}
	all.Wait()
}

func TestUnusableDirectory(t *testing.T) {
	t.Parallel()
	if got := attempt(t.Context(), t, transport.NewOnce(), filepath.Join(t.TempDir(), "missing"), 7); got != 7 {
		t.Errorf("code %d", got)
	}
}

func TestOldAnswers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		age   time.Duration
		stays bool
	}{{"a.answer", 23 * time.Hour, true}, {"a.answer", 25 * time.Hour, false}, {"job.log", 25 * time.Hour, true}} {
		path, then := filepath.Join(t.TempDir(), c.name), time.Now().Add(-c.age)
		kit.Must(t, os.WriteFile(path, nil, 0o600), os.Chtimes(path, then, then))
		attempt(t.Context(), t, transport.NewOnce(), filepath.Dir(path), 0)
		if _, err := os.Stat(path); (err == nil) != c.stays {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
