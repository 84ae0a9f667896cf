package nodeapi

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

var errTooLong = fmt.Errorf("%w: it printed more than %s", transport.ErrProgram, bounded.NodeMessage)

// answerOf runs a command on a node, and returns its standard output, also if the command fails. It stops a command that
// prints too much. It ignores c.Stdout.
func answerOf(ctx context.Context, n transport.Node, c transport.Command) ([]byte, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	out := &buffer{stop: stop}
	c.Stdout = out
	err := n.Run(ctx, c)
	out.mu.Lock()
	defer out.mu.Unlock()
	if out.full {
		return nil, fmt.Errorf("%s: %w", n.Name(), errTooLong)
	}
	return out.text, err
}

// answerOfOutliving is answerOf for a command that ignores the end of its connection. If ctx ends, it stops the command
// by ending its input.
func answerOfOutliving(ctx context.Context, n transport.Node, c transport.Command) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	connection, call := newOutlivingCall(ctx)
	defer call.release()

	c.Stdin = call.stdin
	out, err := answerOf(connection, n, c)
	if err != nil && ctx.Err() != nil {
		return out, ctx.Err()
	}
	return out, err
}

// stopTimeout is how long the connection stays open after a stop was requested, so that the request reaches the node.
const stopTimeout = time.Second

// outlivingCall controls a command that outlives its connection. Its standard input carries no data. If that input
// ends regularly, the command stops. If it breaks, the command keeps running.
type outlivingCall struct {
	stdin       *io.PipeReader
	stdinWriter *io.PipeWriter

	disconnect   context.CancelFunc // ends the context of the connection
	stopWatching func() bool        // after this call, the end of the caller's context has no effect
}

// newOutlivingCall returns a call that stops its command when ctx ends, and the context for its connection, which ends
// later than ctx. The caller has to release the call.
func newOutlivingCall(ctx context.Context) (context.Context, *outlivingCall) {
	connection, disconnect := context.WithCancel(context.WithoutCancel(ctx))
	call := &outlivingCall{disconnect: disconnect}
	call.stdin, call.stdinWriter = io.Pipe()
	call.stopWatching = context.AfterFunc(ctx, call.stopCommand)
	return connection, call
}

// stopCommand ends the input regularly, which stops the command. It disconnects after stopTimeout.
func (call *outlivingCall) stopCommand() {
	call.stdinWriter.Close()
	time.AfterFunc(stopTimeout, call.disconnect)
}

// release disconnects, and breaks the input. A command that is still running continues, so that the next attempt can
// get its answer.
func (call *outlivingCall) release() {
	call.stopWatching()
	call.disconnect()
	call.stdinWriter.CloseWithError(transport.ErrConnection)
}

// buffer collects an answer. Write is its only method, so that io.Copy cannot bypass the limit.
type buffer struct {
	mu   sync.Mutex // a transport may return before its last write
	text []byte
	full bool   // the limit was exceeded
	stop func() // stops the command
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.full || len(b.text)+len(p) > int(bounded.NodeMessage) {
		b.full = true
		b.stop()
		return 0, errTooLong
	}
	b.text = append(b.text, p...)
	return len(p), nil
}
