package apiserver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// pollInterval is the interval at which a wait asks again. It is short, because an outage lasts until the
// wait ends.
const pollInterval = 200 * time.Millisecond

// Ready returns nil if the API server reports that it is ready. Otherwise, the error names the checks that
// fail.
func (c *Client) Ready(ctx context.Context) error {
	request, cancel := c.short(ctx)
	defer cancel()
	result := c.kube.Discovery().RESTClient().Get().AbsPath("/readyz").Param("verbose", "").MaxRetries(0).Do(request)
	if result.Error() == nil {
		return nil
	}
	body, _ := result.Raw()
	if failed := failedChecks(body); len(failed) > 0 {
		return fmt.Errorf("%w: %s: %s", ErrNotReady, c.server, strings.Join(failed, ", "))
	}
	return c.explain(ctx, "readiness", result.Error())
}

// WaitReady waits until the API server is ready. If the context ends first, it returns the last error of the
// API server. No error ends the wait earlier: while an API server is starting, it refuses requests until it
// has read the users' permissions from etcd.
func (c *Client) WaitReady(ctx context.Context) error {
	return poll(ctx, c.Ready)
}

// ReadyWithin is like Ready, but does not rely on a single answer. If the API server reports that it is not
// ready, ReadyWithin asks again for up to d. A busy API server reports this whenever etcd takes more than
// two seconds to answer.
func (c *Client) ReadyWithin(ctx context.Context, d time.Duration) error {
	asking, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	ticks := time.NewTicker(pollInterval)
	defer ticks.Stop()

	for {
		err := c.Ready(ctx)
		if !errors.Is(err, ErrNotReady) {
			return err
		}
		select {
		case <-asking.Done():
			return err
		case <-ticks.C:
		}
	}
}

// failedChecks returns the names in lines like "[-]etcd failed: reason withheld".
func failedChecks(body []byte) []string {
	const limit = 20
	var names []string
	for line := range strings.Lines(string(body)) {
		if rest, failed := strings.CutPrefix(line, "[-]"); failed && len(names) < limit {
			name, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			names = append(names, fmt.Sprintf("%.100q", name))
		}
	}
	return names
}

// poll calls ask until it returns nil. If the context ends first, poll returns the last error that was not
// caused by that.
func poll(ctx context.Context, ask func(context.Context) error) error {
	ticks := time.NewTicker(pollInterval)
	defer ticks.Stop()

	var last error
	for {
		err := ask(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}

		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), last)
		case <-ticks.C:
		}
	}
}
