package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeReclaim returns the command "node reclaim", which recover uses.
func NewCmdNodeReclaim(o *NodeOptions) *cobra.Command {
	var r nodeapi.ReclaimRequest
	cmd := &cobra.Command{
		Use:    "reclaim compact|defragment|disarm",
		Hidden: true,
		Short:  "Free space in the database of the running etcd",
		Args:   command.Between(1, 1, "compact, defragment or disarm"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Step = nodeapi.ReclaimStep(args[0])
			if !slices.Contains([]nodeapi.ReclaimStep{nodeapi.Compact, nodeapi.Defragment, nodeapi.Disarm}, r.Step) {
				return command.UsageError(cmd, errors.New("give compact, defragment or disarm"))
			}
			return o.reclaim(cmd.Context(), r)
		},
	}

	cmd.Flags().StringVar(&r.ClusterID, "cluster-id", "", "`ID` of the cluster that etcd must serve")
	cmd.Flags().Int64Var(&r.Revision, "revision", 0, "`REVISION` up to which the history is compacted")
	return cmd
}

func (o *NodeOptions) reclaim(ctx context.Context, r nodeapi.ReclaimRequest) error {
	f, err := o.look(ctx)
	if err != nil {
		return err
	}
	if !topology.Serves(f.Live) || notation.IDField(f.Live.Status.ClusterID) != r.ClusterID {
		return hint.New(fmt.Errorf("%w: etcd does not serve cluster %q", noderun.ErrChanged, r.ClusterID), "see %s", hint.OnNode("status"))
	}

	cfg, err := f.EtcdClient(o.Node())
	if err != nil {
		return err
	}
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return err
	}
	defer client.Close()

	switch r.Step {
	case nodeapi.Compact:
		return client.Compact(ctx, f.Live.Endpoint, r.Revision)
	case nodeapi.Defragment:
		return client.Defragment(ctx, f.Live.Endpoint)
	default:
		return client.DisarmNoSpace(ctx, f.Live.Endpoint)
	}
}
