package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeSwitch returns the command "node switch", which recover uses.
func NewCmdNodeSwitch(o *NodeOptions) *cobra.Command {
	return &cobra.Command{
		Use:    "switch stop-etcd",
		Hidden: true,
		Short:  "Stop an unhealthy etcd",
		Long:   `For a static pod, stop-etcd also stops the kubelet.`,
		Args:   command.Between(1, 1, "stop-etcd"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] != nodeapi.SwitchStopEtcd || o.RootFS != "" {
				return command.UsageError(cmd, errors.New("give stop-etcd, and no --rootfs"))
			}
			facts, err := o.look(cmd.Context())
			if err != nil {
				return err
			}
			return stopEtcd(cmd.Context(), facts)
		},
	}
}

func stopEtcd(ctx context.Context, f *node.Facts) error {
	if topology.Serves(f.Live) {
		return hint.New(fmt.Errorf("%w: etcd serves", noderun.ErrChanged), "see %s", hint.OnNode("status"))
	}
	return nodefix.StopEtcd(ctx, f)
}
