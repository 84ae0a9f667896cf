package transport

import (
	"context"
	"io"
)

// Stored returns how much of a file a node has. It sends no data. It returns an error if the rest would not fit.
func Stored(ctx context.Context, n Node, f File) (a Arrived, err error) {
	d := delivery{to: n, file: f, feed: func(context.Context, Arrived, io.Writer) error { return nil }}
	err = Bridge(ctx, n.Name(), func(func()) (err error) {
		a, err = d.attempt(ctx)
		return err
	})
	return a, err
}

// Relay is like Send for a file in Uploads of another node. The data passes through this machine, but not its disk.
func Relay(ctx context.Context, from, to Node, f File, p Progress) (string, error) {
	return delivery{to: to, file: f, progress: p, feed: func(ctx context.Context, first Arrived, w io.Writer) error {
		return from.Run(ctx, sendCommand(f.Path, first.Have, w, denseFlag))
	}}.run(ctx)
}

// Pass is like Relay, but the node to connects to the node from, whose address is host. Only the port and the fingerprints
// of two temporary keys pass through this machine. If the nodes cannot connect, the error is not ErrConnection.
func Pass(ctx context.Context, from Node, host string, to Node, f File, p Progress) (string, error) {
	return delivery{to: to, file: f, progress: p, flags: []string{"--from=" + host}, feed: func(ctx context.Context, first Arrived, w io.Writer) error {
		flags := append(f.urgentFlag(), "--listen="+host, "--admit="+first.Fingerprint)
		return from.Run(ctx, sendCommand(f.Path, first.Have, w, flags...))
	}}.run(ctx)
}
