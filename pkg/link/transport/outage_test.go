package transport_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

var errDrop = reason.New(reason.NoConnection, "dropped")

// failing returns an attempt that fails for a time.
func failing(err error, length time.Duration) func(func()) error {
	end := time.Now().Add(length)
	return func(func()) error {
		if time.Now().Before(end) {
			return err
		}
		return nil
	}
}

func TestBridge(t *testing.T) {
	errAnswer := errors.New("refused by the node")
	for name, c := range map[string]struct {
		err, want    error
		length, took time.Duration
	}{
		"short":           {errDrop, nil, 3 * time.Second, 3 * time.Second},
		"at the limit":    {errDrop, nil, transport.OutageLimit, transport.OutageLimit},
		"above the limit": {errDrop, errDrop, transport.OutageLimit + time.Second, transport.OutageLimit},
		"rejected login":  {transport.Lasting(errDrop), errDrop, time.Hour, 0},
		"an answer":       {errAnswer, errAnswer, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := transport.Bridge(t.Context(), "cp1", failing(c.err, c.length))
			if !errors.Is(err, c.want) || transport.IsDrop(err) || time.Since(began) != c.took {
				t.Errorf("%s: %v after %s, want %v after %s", name, err, time.Since(began), c.want, c.took)
			}
		})
	}
}

func TestProgressRenewsTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempt := failing(errDrop, 10*transport.OutageLimit)
		if err := transport.Bridge(t.Context(), "cp1", func(advanced func()) error { advanced(); return attempt(nil) }); err != nil {
			t.Error(err)
		}
	})
}

func TestCommandWaitsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notices, began := 0, time.Now()
		ctx := transport.WithSharedOutage(t.Context(), func(error) { notices++ })
		_ = transport.Bridge(ctx, "cp1", failing(nil, 0))
		for range 3 {
			_ = transport.Bridge(ctx, "cp1", failing(errDrop, time.Hour))
		}
		if notices != 1 || time.Since(began) != transport.OutageLimit {
			t.Errorf("%d notices in %s", notices, time.Since(began))
		}
		if err := transport.Bridge(ctx, "cp2", failing(errDrop, time.Second)); err != nil {
			t.Errorf("another node: %v", err)
		}
		time.Sleep(transport.OutageLimit)
		if err := transport.Bridge(ctx, "cp1", failing(errDrop, time.Second)); err != nil {
			t.Errorf("a later outage: %v", err)
		}
	})
}

func TestCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := transport.Bridge(ctx, "cp1", failing(errDrop, time.Hour)); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
}
