package node

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodevolume"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// newCmdNodeVolume returns the command "node volume", which workstations use.
func newCmdNodeVolume(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "volume",
		Hidden: true,
		Short:  "In a work pod: carry out the request on standard input on the PVC of the member",
		Args:   command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.member == nil {
				return errNoWorkPod
			}

			var r nodeapi.VolumeRequest
			if err := json.NewDecoder(bounded.Reader(o.Streams.In, bounded.NodeMessage)).Decode(&r); err != nil {
				return command.UsageError(cmd, fmt.Errorf("read the request: %w", err))
			}
			if r.Action != nodeapi.Describe {
				return o.changeVolume(cmd.Context(), r)
			}

			kept, err := nodevolume.List(cmd.Context(), o.member)
			if err != nil {
				return err
			}
			volume := nodeapi.Volume{Description: nodevolume.Describe(o.member, r.RootHash), Kept: kept}
			return output.WriteJSON(o.Streams.Out, volume)
		},
	}
}

func (o *NodeOptions) changeVolume(ctx context.Context, r nodeapi.VolumeRequest) error {
	run, err := nodevolume.Open(o.member, r.Run)
	if err != nil {
		return err
	}

	if r.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.Timeout)
		defer cancel()
	}

	switch r.Action {
	case nodeapi.CheckPlan:
		return run.CheckPlan(&r.Plan)
	case nodeapi.Stage:
		return run.Stage(task.UrgentIf(ctx, r.Urgent), &r.Plan, r.Snapshot)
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
	case nodeapi.Report:
		report, err := run.Report(ctx, r.Cluster, node.Look(ctx, o.Config()))
		if err != nil {
			return err
		}
		return output.WriteJSON(o.Streams.Out, report)
	case nodeapi.AddLearner:
		return run.Join(ctx, r.Cluster)
	case nodeapi.Promote:
		return run.Promote(ctx, r.Cluster)
	case nodeapi.PruneVolume:
		return run.Prune()
	}
	return fmt.Errorf("this version has no action %q", r.Action)
}
