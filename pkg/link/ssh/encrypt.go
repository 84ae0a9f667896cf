package ssh

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// runEncrypted is run for an agent that encrypts its standard input and output. It sends no input to a program that cannot
// do that, because sudo's log could then contain snapshots and keys.
func (n *Node) runEncrypted(ctx context.Context, c call) error {
	input := c.in
	output := orDiscard(c.stdout)
	sent, send := io.Pipe()
	received, receive := io.Pipe()
	c.in = sent
	c.stdout = receive

	s := open(received, send)
	go func() {
		_, err := io.Copy(s, input)
		send.CloseWithError(err)
	}()
	decrypted := make(chan error, 1)
	go func() {
		_, err := io.Copy(output, s)
		_ = send.Close() // the agent waits for this
		_ = received.CloseWithError(err)
		decrypted <- err
	}()

	err := n.run(ctx, c)
	_ = sent.Close()
	_ = receive.Close()
	streamErr := <-decrypted

	const unknownCommand = 2
	if exit, is := errors.AsType[*transport.ExitError](err); is && exit.Code == unknownCommand && !s.ConnectionState().HandshakeComplete {
		return transport.OtherProtocol(n.Name())
	}

	onlyStreamFailed := err == nil && streamErr != nil
	if errors.Is(streamErr, errDamagedStream) || onlyStreamFailed {
		return fmt.Errorf("%s: %w: %w", n.Name(), transport.ErrConnection, streamErr)
	}
	return err
}
