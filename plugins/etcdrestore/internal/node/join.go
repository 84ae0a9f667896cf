package node

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdNodeJoin returns the command "node join", which workstations use.
func NewCmdNodeJoin(n *NodeOptions) *cobra.Command {
	o := &NodeJoinOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:    "join [INVITATION]",
		Hidden: true,
		Short:  "Add this new machine as a control-plane node",
		Long: `INVITATION is a file with the answer to the request "invite". Without it, the
command only checks whether the machine could join.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return command.OneFile(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return o.lookOnly(cmd.Context())
			}
			return o.Run(cmd.Context(), args[0])
		},
	}

	o.Machine.AddFlags(cmd.Flags())
	cmd.Flags().StringVar(&o.Network, "network", "", "`CIDR` in which the machines reach each other")
	cmd.Flags().StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "`CHECKS` of kubeadm whose errors are only warnings, or all")
	cli.NodeJoinFlags.Add(cmd.Flags(), &o.Settings)
	return cmd
}

// NodeJoinOptions contains the flags of node join.
type NodeJoinOptions struct {
	*NodeOptions
	Machine         MachineOptions
	Network         string
	IgnorePreflight []string
	Settings        settings.Settings
}

// lookOnly prints a plan without the data of the invitation.
func (o *NodeJoinOptions) lookOnly(ctx context.Context) error {
	if err := o.checkRuns(); err != nil {
		return err
	}
	plan, err := noderebuild.MakeJoin(ctx, o.Node(), o.Machine.machine(o.Network, o.IgnorePreflight), nil, "")
	if err != nil {
		return err
	}
	return output.WriteJSON(o.Streams.Out, plan)
}

// Run joins the machine to the cluster.
func (o *NodeJoinOptions) Run(ctx context.Context, path string) error {
	if err := o.checkRuns(); err != nil {
		return err
	}

	text, err := bounded.ReadFile(path, bounded.File)
	if err != nil {
		return err
	}
	var invitation nodeapi.Invitation
	if err := json.Unmarshal(text, &invitation); err != nil {
		return err
	}

	files, err := o.Archives.Unpack(invitation.Files, path)
	if err != nil {
		return err
	}

	plan, err := noderebuild.MakeJoin(ctx, o.Node(), o.Machine.machine(o.Network, o.IgnorePreflight), invitation.Join, files)
	if err != nil {
		return err
	}
	plan.Tainted = invitation.Tainted
	return o.begin(ctx, o.Settings, func(folder *journal.Folder, work noderun.Options) (*journal.Run, error) {
		return noderebuild.Run(ctx, folder, plan, work)
	})
}
