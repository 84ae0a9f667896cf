package nodeapi

import (
	"bufio"
	"context"
	"errors"
	"io"
	"time"
)

// session is a running BucketCommand. It answers one request at a time.
type session struct {
	requests *io.PipeWriter
	answers  *bufio.Reader

	stop  func(cause error) // ends the command, and all reads and writes
	ended chan struct{}
}

// errEnded is returned if the command on the node has ended without an error, before its answer.
var errEnded = errors.New("the node has stopped serving the archive")

// start starts a command, which outlives ctx.
func start(ctx context.Context, command BucketCommand) *session {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	in, requests := io.Pipe()
	answers, out := io.Pipe()
	s := &session{requests: requests, answers: newReader(answers), ended: make(chan struct{})}
	s.stop = func(cause error) {
		in.CloseWithError(cause)
		out.CloseWithError(cause)
		cancel()
	}

	go func() {
		defer close(s.ended)
		err := command(ctx, in, out)
		if err == nil {
			err = errEnded
		}
		s.stop(err)
	}()
	return s
}

// exchange sends a request, and reads its answer. After an error, the session is unusable.
func (s *session) exchange(ctx context.Context, request message) (answer message, err error) {
	keep := context.AfterFunc(ctx, func() { s.stop(ctx.Err()) })
	err = request.write(s.requests)
	if err == nil {
		answer, err = readMessage(s.answers)
	}

	if !keep() { // the session is stopped, even if the answer has arrived
		return answer, ctx.Err()
	}
	return answer, err
}

// closeTimeout is how long a command has to end by itself.
const closeTimeout = time.Second

// close ends the command. s may be nil.
func (s *session) close() {
	if s == nil {
		return
	}

	s.requests.Close()
	select {
	case <-s.ended:
	case <-time.After(closeTimeout):
		s.stop(errEnded)
	}
}
