package nodeapi

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Time limits of requests.
const (
	// Timeout is the time limit for a request that a node can answer immediately.
	Timeout = time.Minute
	// startTimeout is the time limit for the start of a job, which may wait for a kubelet.
	startTimeout = 5 * Timeout
	// checkTimeout is the time limit for a request that reads a whole database.
	checkTimeout = 10 * Timeout
	// workTimeout is the time limit for a request that writes or removes a database, or pulls images.
	workTimeout = 6 * time.Hour
)

// Client sends requests to a node. It repeats them during a short outage of the link, and otherwise returns the errors of
// [transport.Node.Run].
type Client struct{ node transport.Node }

// On returns the client for a node.
func On(n transport.Node) Client { return Client{n} }

// All sends a request to all nodes concurrently. The answers and errors are in the order of the nodes.
func All[T any](ctx context.Context, nodes []transport.Node, request func(Client, context.Context) (T, error)) (answers []T, errs []error) {
	answers = make([]T, len(nodes))
	errs = make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { answers[i], errs[i] = request(On(n), ctx) })
	}
	all.Wait()
	return answers, errs
}

// Exit codes of the commands on a node.
const (
	codeUsage   = 2
	codeRefused = 6
)

// IsRefused reports whether a node has refused a request, and has changed nothing.
func IsRefused(err error) bool { return hasCode(err, codeRefused) }

// IsUnknownRun reports whether a node does not know the run in a request. The run may not have begun yet.
func IsUnknownRun(err error) bool { return hasCode(err, codeUsage) }

func hasCode(err error, code int) bool {
	var exit *transport.ExitError
	return errors.As(err, &exit) && exit.Code == code
}
