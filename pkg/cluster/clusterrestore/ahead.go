package clusterrestore

import (
	"context"
	"path"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// SendWhile copies the snapshot to the nodes until ask returns, so that the time which the user needs for an answer is no
// downtime. Run continues the copies, and reports their errors. If ask returns an error, SendWhile removes them.
func (p *Plan) SendWhile(ctx context.Context, f *fleet.Fleet, ask func() error) error {
	source := p.Request.Source
	isUpload := source.OnNode() && source.Loan == nil && path.Dir(source.At.File) == transport.Uploads
	if isUpload { // the removal would include the user's file
		return ask()
	}

	asking, answered := context.WithCancel(ctx)
	var sending sync.WaitGroup
	sending.Go(func() {
		if file, err := source.ForUpload(asking, p.Urgent); err == nil {
			_, _ = fleet.Distribute(asking, p.receivers(), file, fleet.DistributeOptions{Address: p.address})
		}
	})

	err := ask()
	answered()
	sending.Wait()

	if err != nil {
		f.Sweep(context.WithoutCancel(ctx))
	}
	return err
}
