package clusterrestore

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
)

// BeginEstimate starts the slow part of EstimateTransfer, so that it overlaps with the hash of a local snapshot. The caller has
// to call stop, which returns when the file is closed.
func (req *Request) BeginEstimate(ctx context.Context) (stop func()) {
	if !req.Estimate {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	req.sample = fleet.SampleSizes(ctx, req.Source.Input.Path)
	return func() {
		cancel()
		_, _ = req.sample()
	}
}

// EstimateTransfer adds the time for the transfers to the plan.
func (p *Plan) EstimateTransfer(ctx context.Context, f *fleet.Fleet) error {
	r := p.Request
	size := max(1, p.Decision.Snapshot.Size)
	receivers := max(1, int(p.Estimates.UploadBytes/size))
	if r.Source.OnNode() || isKept(ctx, f, r.Source.File.FileSHA256()) {
		p.Estimates.Transfer = fleet.EstimatePass(size, receivers)
		return nil
	}
	if r.sample == nil {
		r.sample = fleet.SampleSizes(ctx, r.Source.Input.Path)
	}
	sizes, err := r.sample()
	if err != nil {
		return err
	}
	p.Estimates.Transfer = fleet.EstimateUpload(sizes, receivers)
	return nil
}

// isKept reports whether a node is known to have the file among its uploads, as after a save without a quorum.
func isKept(ctx context.Context, f *fleet.Fleet, sum string) bool {
	if sum == "" || f.Set != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, fleet.Timeout)
	defer cancel()
	has, _ := nodeapi.All(ctx, f.All, func(c nodeapi.Client, ctx context.Context) (bool, error) { return c.Has(ctx, sum) })
	return slices.Contains(has, true)
}
