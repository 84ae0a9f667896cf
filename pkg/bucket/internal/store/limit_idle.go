package store

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// IdleLimit ends a request after a time in which the store neither sent nor received a byte. The transport only
// limits the wait for the header of the response: if the store stops later, it waits forever.
type IdleLimit struct {
	http.RoundTripper
	Limit time.Duration
}

// RoundTrip implements http.RoundTripper.
func (l IdleLimit) RoundTrip(r *http.Request) (*http.Response, error) {
	errIdle := fmt.Errorf("the object storage does not answer: no data was transferred for %s", l.Limit)
	ctx, cancel := context.WithCancelCause(r.Context())
	t := &idleTimer{ctx: ctx, errIdle: errIdle, limit: l.Limit, timer: time.AfterFunc(l.Limit, func() { cancel(errIdle) })}

	r = r.Clone(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = &requestBody{r.Body, t}
	}

	response, err := l.RoundTripper.RoundTrip(r)
	t.timer.Stop()
	if err != nil {
		err = t.explain(err)
		cancel(nil)
		return nil, err
	}

	response.Body = &responseBody{response.Body, t, cancel}
	return response, nil
}

// idleTimer cancels a request when its time limit has passed.
type idleTimer struct {
	ctx     context.Context
	errIdle error // the cause of ctx after the time limit
	limit   time.Duration
	timer   *time.Timer
}

// explain returns errIdle if the time limit caused err.
func (t *idleTimer) explain(err error) error {
	if err != nil && context.Cause(t.ctx) == t.errIdle { //nolint:errorlint // this very error
		return t.errIdle
	}
	return err
}

// requestBody restarts the timer for each part that the transport reads, because it does so after it has sent the
// part before.
type requestBody struct {
	io.ReadCloser
	*idleTimer
}

func (b *requestBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.timer.Stop() { // false: the store has answered, or the time limit has passed
		b.timer.Reset(b.limit)
	}
	return n, err
}

// responseBody runs the timer only during Read, so that the caller may take any time between two calls.
type responseBody struct {
	io.ReadCloser
	*idleTimer
	cancel context.CancelCauseFunc
}

func (b *responseBody) Read(p []byte) (int, error) {
	b.timer.Reset(b.limit)
	n, err := b.ReadCloser.Read(p)
	b.timer.Stop()
	if err != io.EOF { //nolint:errorlint // an error that wraps io.EOF is not the end
		err = b.explain(err)
	}
	return n, err
}

func (b *responseBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
