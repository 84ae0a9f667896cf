package transport_test

import (
	"io"
	"testing"
	"testing/synctest"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestOutlives checks that a command that outlives a dropped link still stops when the user interrupts it.
func TestOutlives(t *testing.T) {
	t.Parallel()
	for end, stops := range map[error]bool{io.EOF: true, transport.ErrConnection: false} {
		synctest.Test(t, func(t *testing.T) {
			stdin, open := io.Pipe()
			in := transport.NewInput(transport.Command{Args: []string{"node", "prune"}, Stdin: stdin, Once: transport.Once{ID: "a", Outlives: true}})
			defer in.Close()
			link, sender := io.Pipe() // as with ssh, the agent only sees the end of the stream
			go transport.Feed(sender, in)
			ctx, _, _, err := transport.Accept(t.Context(), link)
			kit.Must(t, err, open.CloseWithError(end))
			synctest.Wait()
			if (ctx.Err() != nil) != stops || transport.OnceOf(ctx).ID != "a" {
				t.Errorf("after %v: %v, %+v", end, ctx.Err(), transport.OnceOf(ctx))
			}
		})
	}
}
