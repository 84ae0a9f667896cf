package node

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdNodeCheck returns the command "node check".
func NewCmdNodeCheck(n *NodeOptions) *cobra.Command {
	o := &NodeCheckOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:   "check [RUN]",
		Short: "Check the control plane from this node",
		Long: `Checks all etcd members, this node's API server, the controllers and the nodes,
as far as this node can see them. After a restore, it also compares the result
with the plan. RUN is a run ID, by default that of this node's last restore.
Nothing is changed.

` + cli.CheckCodes,
		Example: `  sudo kubectl etcd-restore node check

  # After a restore the controllers need a few seconds to take over
  sudo kubectl etcd-restore node check --wait 1m`,
		Args:              command.Between(0, 1, "one RUN"),
		ValidArgsFunction: n.completeRuns,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), cli.RunArgument(args))
		},
	}

	o.WaitOptions.AddFlags(cmd.Flags())
	return cmd
}

// NodeCheckOptions contains the flags of node check.
type NodeCheckOptions struct {
	*NodeOptions
	cli.WaitOptions

	memory *proof.HashMemory
}

// Validate reports invalid and conflicting flags.
func (o *NodeCheckOptions) Validate() error {
	switch {
	case o.Wait < 0:
		return errors.New("--wait must not be negative")
	case o.RootFS != "":
		return errors.New("--rootfs is only for inspecting a node: check must run on the node itself")
	}
	return nil
}

// Run runs the checks that are possible on this node.
func (o *NodeCheckOptions) Run(ctx context.Context, run string) error {
	o.memory = &proof.HashMemory{}
	report, err := o.Until(ctx, func(ctx context.Context) (*proof.Report, error) { return o.round(ctx, run) })
	if err != nil {
		return err
	}

	if err := o.Print(o.Streams.Out, results.CheckReport{TypeMeta: cli.Kind("NodeCheck"), Report: report}); err != nil {
		return err
	}
	return report.Err()
}

// round runs the checks once. The first result is the verdict of node status.
func (o *NodeCheckOptions) round(ctx context.Context, run string) (*proof.Report, error) {
	seen, err := o.Look(ctx)
	if err != nil {
		return nil, err
	}
	facts, err := proof.Gather(ctx, proof.Request{Facts: seen, Node: o.Node(), Run: run, Kubeconfigs: o.kubeconfigs(), Alone: true, Memory: o.memory})
	if err != nil {
		return nil, err
	}

	report := proof.Evaluate([]proof.Facts{facts}, proof.Scope{})
	status := newNodeStatus(seen, o.Program)
	v := status.judge(o.Program, report.ForVerdict())
	next := hint.Plugin("node status").For(o)
	switch {
	case status.Verdict.State == topology.StateHealthy: // the check that has failed has the hint
		next = ""
	case len(v.Next) == 1:
		next = v.Next[0]
	}
	report.AddStatus(v.State, v.Message, next)
	return report, nil
}
