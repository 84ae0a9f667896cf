// Package nodeapi is the protocol between a workstation and the nodes. Each method of [Client] is a request to a command
// below "node", and each type with a method Job is a command that runs detached. The package also has the answers.
//
// A workstation copies its own program to the nodes, so both sides have the same version. TestRequests in
// plugins/etcdrestore gives each request to the command that receives it.
package nodeapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// Time limits of requests.
const (
	// Timeout is the time limit for a request that a node can answer immediately.
	Timeout = time.Minute
	// checkTimeout is the time limit for a request that reads a whole database.
	checkTimeout = 10 * Timeout
	// workTimeout is the time limit for a request that writes or removes a database, or pulls images.
	workTimeout = 6 * time.Hour
)

// Client sends requests to a node. It returns the errors of [transport.Node.Run].
type Client struct{ node transport.Node }

// On returns the client for a node.
func On(n transport.Node) Client { return Client{n} }

// All sends a request to all nodes concurrently. The answers and errors are in the order of the nodes.
func All[T any](ctx context.Context, nodes []transport.Node, request func(Client, context.Context) (T, error)) (answers []T, errs []error) {
	answers, errs = make([]T, len(nodes)), make([]error, len(nodes))
	var all sync.WaitGroup
	for i, n := range nodes {
		all.Go(func() { answers[i], errs[i] = request(On(n), ctx) })
	}
	all.Wait()
	return answers, errs
}

// request is a command below "node".
type request struct {
	args    []string
	timeout time.Duration
	stdin   []byte    // nil for none
	stderr  io.Writer // for warnings; nil discards them
}

// send runs a command, and returns its output, also if the command fails.
func (c Client) send(ctx context.Context, r request) ([]byte, error) {
	limited, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	command := transport.Command{Args: commandLine(r.args), Stderr: r.stderr, Hints: hint.TargetOf(ctx)}
	command.Hints.Node = c.node.Name()
	if r.stdin != nil {
		command.Stdin = bytes.NewReader(r.stdin)
	}
	out, err := answerOf(limited, c.node, command)
	if err != nil && ctx.Err() == nil && limited.Err() != nil {
		err = fmt.Errorf("%s: %w: node %s did not end within %s", c.node.Name(), transport.ErrConnection, r.args[0], r.timeout)
	}
	return out, err
}

// do runs a command whose output does not matter.
func (c Client) do(ctx context.Context, r request) error {
	_, err := c.send(ctx, r)
	return err
}

// ask runs a command, and decodes the JSON that it prints. A command that fails may have printed an answer, too.
func ask[T any](ctx context.Context, c Client, r request) (answer T, err error) {
	out, err := c.send(ctx, r)
	if err != nil && !errors.As(err, new(*transport.ExitError)) {
		return answer, err
	}
	if invalid := json.Unmarshal(out, &answer); invalid != nil && err == nil {
		err = fmt.Errorf("%s: answer to node %s: %w", c.node.Name(), r.args[0], invalid)
	}
	return answer, err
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
