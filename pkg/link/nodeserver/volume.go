package nodeserver

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodevolume"
)

// ErrNoWorkPod is returned if a request for a StatefulSet's member reaches a host.
var ErrNoWorkPod = hint.New(fmt.Errorf("%w: it is not a work pod of a StatefulSet", ErrRole), "run the command on a workstation, with --statefulset")

// volume carries out an action on the PVC of the member. Only Describe and Report have an answer.
func (s Server) volume(ctx context.Context, r nodeapi.VolumeRequest) (any, error) {
	if s.Member == nil {
		return nil, ErrNoWorkPod
	}
	if r.Action == nodeapi.Describe {
		kept, err := nodevolume.List(ctx, s.Member)
		if err != nil {
			return nil, err
		}
		return nodeapi.Volume{Description: nodevolume.Describe(s.Member, r.RootHash), Kept: kept}, nil
	}

	run, err := nodevolume.Open(s.Member, r.Run)
	if err != nil {
		return nil, err
	}
	if r.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}

	if r.Action == nodeapi.Report {
		return run.Report(ctx, r.Cluster, node.Look(ctx, s.config()))
	}
	return nil, changeVolume(ctx, run, r)
}

func changeVolume(ctx context.Context, run *nodevolume.Run, r nodeapi.VolumeRequest) error {
	switch r.Action {
	case nodeapi.CheckPlan:
		return run.CheckPlan(&r.Plan)
	case nodeapi.Stage:
		return run.Stage(ctx, &r.Plan, r.Snapshot, r.Urgent)
	case nodeapi.Unstage:
		return run.Unstage()
	case nodeapi.SetAside:
		return run.SetAside(ctx)
	case nodeapi.PutBack:
		return run.PutBack()
	case nodeapi.Prove:
		return run.Prove(ctx)
	case nodeapi.Place:
		return run.Place(ctx)
	case nodeapi.MayJoin:
		return run.MayJoin(ctx, r.Cluster)
	case nodeapi.AddLearner:
		return run.Join(ctx, r.Cluster)
	case nodeapi.Promote:
		return run.Promote(ctx, r.Cluster)
	case nodeapi.PruneVolume:
		return run.Prune()
	}
	return invalid("%q is not an action", r.Action)
}
