package store

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// discard reads the body of each request.
type discard struct{}

func (discard) RoundTrip(r *http.Request) (*http.Response, error) {
	_, err := io.Copy(io.Discard, r.Body)
	return nil, err
}

// TestLimit uploads a snapshot while changes are uploaded. Changes are never delayed. The snapshot is, but not
// forever. The test has a clock of its own.
func TestLimit(t *testing.T) {
	t.Parallel()
	const rate = 1000
	for name, tc := range map[string]struct {
		changes     int // bytes per second
		least, most time.Duration
	}{
		"alone":                     {0, 60 * time.Second, 60 * time.Second},
		"with half as many changes": {rate / 2, 115 * time.Second, 125 * time.Second},
		"with too many changes":     {rate * 3, 500 * time.Second, 600 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := &RateLimit{RoundTripper: discard{}, PerSecond: rate}
				send := func(ctx context.Context, size int) time.Duration {
					begun := time.Now()
					r, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://127.0.0.1/", io.NopCloser(strings.NewReader(strings.Repeat("x", size))))
					if err == nil {
						r.ContentLength = int64(size)
						_, err = l.RoundTrip(r) //nolint:bodyclose // there is none
					}
					if err != nil {
						t.Error(err)
					}
					return time.Since(begun)
				}
				ctx, end := context.WithCancel(t.Context())
				if tc.changes > 0 {
					go func() {
						for ctx.Err() == nil {
							if took := send(t.Context(), tc.changes); took != 0 {
								t.Errorf("changes waited for %s", took)
							}
							task.Wait(ctx, time.Second)
						}
					}()
				}
				if took := send(Unhurried(t.Context()), 60*rate); took < tc.least || took > tc.most {
					t.Errorf("a snapshot of a minute took %s, not %s to %s", took, tc.least, tc.most)
				}
				end()
			})
		})
	}
}
