package apiserver

import (
	"context"
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Access contains the URL and the credentials of this API server.
type Access struct {
	Server      string   // URL
	Kubeconfigs []string // files with credentials; the first ones that the API server accepts are used
}

// Check returns an error if there are no credentials. Call it before a run: without credentials, a run could
// neither finish after its commit point nor roll back.
func (a Access) Check() error {
	return a.try(func(*Client) error { return nil }, func(error) bool { return true })
}

// Ask calls ask with the first credentials that the API server accepts. More than one file is needed if the
// data is from before Kubernetes 1.29: it then has no permissions for the group of the user in admin.conf.
func (a Access) Ask(ctx context.Context, ask func(*Client, context.Context) error) error {
	return a.try(func(c *Client) error { return ask(c, ctx) }, func(err error) bool {
		return errors.Is(err, ErrForbidden) || errors.Is(err, ErrCredentials)
	})
}

// AskReady is like Ask, but waits until the API server is ready, and repeats ask if the API server has stopped being ready
// meanwhile. That it was ready earlier proves nothing: the node may have rebooted since, and a starting API server refuses
// even an administrator. It also repeats ask after a request that was not answered in time.
func (a Access) AskReady(ctx context.Context, ask func(*Client, context.Context) error) error {
	return a.Ask(ctx, func(c *Client, ctx context.Context) error {
		for attempt := 1; ; attempt++ {
			if err := c.WaitReady(ctx); err != nil {
				return err
			}

			err := ask(c, ctx)
			if attempt < attempts && ctx.Err() == nil && isUnanswered(err) {
				continue
			}
			if err == nil || c.Ready(ctx) == nil || ctx.Err() != nil {
				return err
			}
		}
	})
}

// attempts limits the calls of ask while the API server is ready.
const attempts = 3

// isUnanswered reports whether a request has lost its connection, or has timed out here or in the API server.
func isUnanswered(err error) bool {
	return errors.Is(err, ErrUnreachable) || errors.Is(err, context.DeadlineExceeded) ||
		apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err)
}

// try calls use with one file of credentials after the other, while next returns true for the error. If all
// fail, it returns the error of the first file, because the others are only fallbacks.
func (a Access) try(use func(*Client) error, next func(error) bool) (first error) {
	for _, kubeconfig := range a.Kubeconfigs {
		client, err := Dial(kubeconfig, Options{Server: a.Server})
		if err == nil {
			err = use(client)
			client.Close()
		}

		if err == nil || !next(err) {
			return err
		}
		if first == nil {
			first = err
		}
	}
	return first
}
