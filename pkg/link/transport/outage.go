package transport

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// OutageLimit is the longest outage that Bridge waits for by default. After that, a request is not repeated.
const OutageLimit = 30 * time.Second

// The pause between two attempts doubles from firstPause to longestPause.
const (
	firstPause   = 200 * time.Millisecond
	longestPause = 2 * time.Second
)

// Bridge calls attempt until it ends without a dropped link, or until the node has been out of reach for the limit. It
// returns the last error. An attempt must be safe to repeat after it was cut off at any point. If it gets further than
// all earlier attempts, it calls advanced, and the limit begins again.
func Bridge(ctx context.Context, node string, attempt func(advanced func()) error) error {
	links := linksOf(ctx)
	limit := limitOf(ctx)
	links.forgetOld(node)

	var last error // of the last dropped attempt
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := attempt(func() { links.up(node) })
		switch {
		case ctx.Err() != nil && err != nil:
			return links.ended(ctx, node, last, err)
		case !reason.Has(err, reason.NoConnection):
			links.up(node)
			return err
		case !IsDrop(err) || limit == 0:
			return err
		}

		last = err
		length, begins := links.down(node)
		if length >= limit {
			return links.giveUp(node, err)
		}

		if begins && links.wasUp(node) {
			pause = firstPause
			links.notify(err)
		}
		if !task.Wait(ctx, min(pause, limit-length)) {
			return links.ended(ctx, node, last, ctx.Err())
		}
	}
}

// IsDrop reports whether a connection has failed in a way that may pass by itself.
func IsDrop(err error) bool {
	return reason.Has(err, reason.NoConnection) && !errors.As(err, new(lasting))
}

// Lasting marks a failed connection that Bridge must not try again, such as a rejected login.
func Lasting(err error) error { return lasting{err} }

type lasting struct{ error }

func (l lasting) Unwrap() error { return l.error }

type (
	limitKey struct{}
	linksKey struct{}
)

// WithOutageLimit returns a context in which Bridge has another limit. With 0, it makes one attempt.
func WithOutageLimit(ctx context.Context, limit time.Duration) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
}

// WithEndlessOutage returns a context in which Bridge repeats until the context ends, and reports nothing. It is for callers
// that expect an outage, for example because they stop the API server through which they reach the node.
func WithEndlessOutage(ctx context.Context) context.Context {
	return WithOutageLimit(WithSharedOutage(ctx, func(error) {}), math.MaxInt64)
}

func limitOf(ctx context.Context) time.Duration {
	if limit, set := ctx.Value(limitKey{}).(time.Duration); set {
		return limit
	}
	return OutageLimit
}

// WithSharedOutage returns a context in which all requests to a node share the limit, so that a command waits only once for each
// outage. Bridge calls notify when it loses a node that has answered, possibly from several goroutines.
func WithSharedOutage(ctx context.Context, notify func(error)) context.Context {
	return context.WithValue(ctx, linksKey{}, newLinks(notify))
}

// links contains the current outages, by the names of the nodes.
type links struct {
	notify func(error)

	mu      sync.Mutex
	outages map[string]failures
	reached map[string]bool
}

// failures has the times of the first and the last failed attempt of an outage.
type failures struct{ first, last time.Time }

func newLinks(notify func(error)) *links {
	return &links{notify: notify, outages: map[string]failures{}, reached: map[string]bool{}}
}

func linksOf(ctx context.Context) *links {
	if l, set := ctx.Value(linksKey{}).(*links); set {
		return l
	}
	return newLinks(func(error) {})
}

// down records a failed attempt. It returns the length of the outage so far, and whether it begins with this attempt.
func (l *links) down(node string) (length time.Duration, begins bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f, known := l.outages[node]
	f.last = time.Now()
	if !known {
		f.first = f.last
	}
	l.outages[node] = f
	return f.last.Sub(f.first), !known
}

func (l *links) up(node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.outages, node)
	l.reached[node] = true
}

// ended returns the error after the end of ctx. If its time has run out after a drop, that is the cause.
func (l *links) ended(ctx context.Context, node string, drop, err error) error {
	if drop != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return l.giveUp(node, drop)
	}
	return err
}

// giveUp returns the error of an outage that has lasted too long.
func (l *links) giveUp(node string, last error) error {
	if !l.wasUp(node) {
		return Lasting(last)
	}
	return hint.New(Lasting(last), "%s; when it works, %s", hint.AdviceOf(last).Or(hint.Advise("check the connection")), hint.Again())
}

func (l *links) wasUp(node string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reached[node]
}

// forgetOld ends an outage that no recent attempt has confirmed.
func (l *links) forgetOld(node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.outages[node].last) > OutageLimit {
		delete(l.outages, node)
	}
}
