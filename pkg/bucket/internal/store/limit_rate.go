package store

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

type lowPriorityKey struct{}

// Unhurried marks uploads with this context as low-priority. Only these are slowed down by an upload limit.
func Unhurried(ctx context.Context) context.Context {
	return context.WithValue(ctx, lowPriorityKey{}, true)
}

// IsUnhurried reports whether uploads with this context are low-priority.
func IsUnhurried(ctx context.Context) bool { return ctx.Value(lowPriorityKey{}) != nil }

// RateLimit limits the upload rate. Other uploads are never delayed. Low-priority ones get the rest of the rate, but
// at least a tenth of it, because a snapshot that never arrives is useless.
type RateLimit struct {
	http.RoundTripper
	PerSecond int64 // bytes

	mu   sync.Mutex
	free time.Time // when everything so far would have been sent at this rate
}

// maxDelay limits the delay of an upload to this multiple of the time that it takes at the full rate.
const maxDelay = 10

// RoundTrip implements http.RoundTripper.
func (l *RateLimit) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.ContentLength > 0 {
		r = r.Clone(r.Context())
		r.Body = &limitedBody{r.Body, r.Context(), l}
	}
	return l.RoundTripper.RoundTrip(r)
}

// sent counts n bytes, and returns how long a low-priority upload must wait after them.
func (l *RateLimit) sent(n int) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	takes := time.Duration(float64(n) / float64(l.PerSecond) * float64(time.Second))
	if l.free.Before(now) {
		l.free = now
	}
	l.free = l.free.Add(takes)
	return min(l.free.Sub(now), maxDelay*takes)
}

type limitedBody struct {
	io.ReadCloser
	ctx   context.Context
	limit *RateLimit
}

// Read returns at most the data of a quarter of a second, so that the store does not close an idle connection.
func (b *limitedBody) Read(p []byte) (int, error) {
	slow := IsUnhurried(b.ctx)
	if slow {
		p = p[:min(int64(len(p)), max(b.limit.PerSecond/4, 1))]
	}
	n, err := b.ReadCloser.Read(p)
	if pause := b.limit.sent(n); slow {
		task.Wait(b.ctx, pause)
	}
	return n, err
}
