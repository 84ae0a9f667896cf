package shared

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// beatInterval is the interval at which a workstation shows the nodes that it is still at work.
const beatInterval = time.Second

// releaseTimeout limits the wait for a node that does not answer any more.
const releaseTimeout = time.Second

// hold protects this command's helper pods, program and uploads from a cleanup by another workstation, until Release
// or Close. If the connection to a node breaks, its protection ends. Then an unfinished run protects the files.
func (n *Nodes) hold(ctx context.Context) *Nodes {
	ctx, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	for _, node := range n.All {
		all.Go(func() {
			_ = node.Run(ctx, transport.Command{Args: []string{"node", "sweep", "--hold"}, Stdin: &beats{stop: ctx.Done()}}) // the command also works without protection
		})
	}
	ended := make(chan struct{})
	go func() {
		all.Wait()
		close(ended)
	}()
	n.releases = append(n.releases, func() {
		stop()
		select {
		case <-ended:
		case <-time.After(releaseTimeout):
		}
	})
	return n
}

// Release ends the protection of the command's files on the nodes, so that it can remove them itself.
func (n *Nodes) Release() {
	for _, release := range n.releases {
		release()
	}
	n.releases = nil
}

// Add takes over other nodes. Close then closes them, too.
func (n *Nodes) Add(other *Nodes) {
	n.All, n.Failed, n.releases = append(n.All, other.All...), append(n.Failed, other.Failed...), append(n.releases, other.releases...)
}

// beats is an input with one byte at its start, and one after each beatInterval, until stop is closed.
type beats struct {
	stop <-chan struct{}
	wait time.Duration // before the next byte
}

func (b *beats) Read(p []byte) (int, error) {
	select {
	case <-b.stop:
		return 0, io.EOF
	case <-time.After(b.wait):
		b.wait = beatInterval
		return copy(p, "\n"), nil
	}
}
