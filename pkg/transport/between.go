package transport

import (
	"context"
	"io"
)

// Relay is like Send for a file in Uploads of another node. The data passes through this machine, but not its disk.
func Relay(ctx context.Context, from, to Node, f File, p Progress) (string, error) {
	return delivery{to: to, file: f, progress: p, feed: func(ctx context.Context, first Arrived, w io.Writer) error {
		return from.Run(ctx, sendCommand(f.Path, first.Have, w))
	}}.run(ctx)
}
