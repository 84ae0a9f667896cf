package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// NewCmdNodeRejoin returns the command "node rejoin".
func NewCmdNodeRejoin(n *NodeOptions) *cobra.Command {
	o := &NodeRejoinOptions{NodeOptions: n}
	cmd := &cobra.Command{
		Use:   "rejoin",
		Short: "Bring this node back into a running etcd cluster",
		Long: `Use node rejoin if this node was excluded from a restore, or has lost its data.

The command checks the ports, certificates, version and free space, and stops
the control-plane pods. The old member is removed, and etcd starts as a learner
in an empty directory. When it has caught up, it is promoted, and the API server
and the controllers start. The old data is kept. If kubeadm's configuration
contains its path, the old data is moved away, and the new data gets that path.

A failure before the promotion rolls back all changes. After a crash, use "node
resume" or "node rollback".`,
		Example: `  # On the node to bring back
  sudo kubectl etcd-restore node rejoin --endpoints https://10.0.0.1:2379`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// NodeRejoinOptions contains the flags of node rejoin.
type NodeRejoinOptions struct {
	*NodeOptions
	Endpoints  []string
	ClusterID  string
	OthersData string
	Mode       string
	ID         string
	Settings   settings.Settings
	DryRun     bool
	Yes        bool

	StartKubelet bool
}

// AddFlags adds the flags to fs.
func (o *NodeRejoinOptions) AddFlags(fs *pflag.FlagSet) {
	cli.NodeRejoinFlags.Add(fs, &o.Settings)
	command.EndpointsVar(fs, &o.Endpoints, "endpoints", nil, "client `URLS` of healthy members")
	fs.StringVar(&o.ClusterID, "cluster-id", "", "`ID` of their cluster; other clusters are refused")
	fs.StringVar(&o.OthersData, "others-data-dir", "", "etcd's `DIRECTORY` on the other nodes, which is also used on this node")
	fs.StringVar(&o.Mode, "data-dir-mode", "", "`MODE`: manifest (point etcd.yaml at the new directory) or swap (move the old one away); default: by --others-data-dir")
	fs.BoolVar(&o.DryRun, "dry-run", false, "only show what would be done")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation")
	fs.StringVar(&o.ID, "id", "", "run `ID` of the rejoin")
	fs.Lookup("id").Hidden = true
	fs.BoolVar(&o.StartKubelet, "start-kubelet", false, "start a stopped kubelet when the old etcd is disabled")
	fs.Lookup("start-kubelet").Hidden = true
}

// Validate reports invalid and conflicting flags.
func (o *NodeRejoinOptions) Validate() error {
	switch {
	case len(o.Endpoints) == 0:
		return errors.New("--endpoints is missing: the client URL of a serving member")
	case o.Mode != "" && o.Mode != string(noderun.ModeManifest) && o.Mode != string(noderun.ModeSwap):
		return fmt.Errorf("--data-dir-mode must be manifest or swap, not %q", o.Mode)
	case o.ID != "" && !noderestore.IsDecision(o.ID):
		return fmt.Errorf("--id must be like 20261126T120000Z-4f2a, not %q", o.ID)
	case o.RootFS != "":
		return errors.New("--rootfs is only for inspecting a node: a rejoin runs on the node itself")
	}
	return cli.NodeRejoinFlags.Validate(o.Settings)
}

// Run makes this node rejoin the cluster.
func (o *NodeRejoinOptions) Run(ctx context.Context) error {
	endpoints, err := etcdclient.ParseEndpoints(o.Endpoints)
	if err != nil {
		return exitcode.Usage(err)
	}

	facts, err := o.Look(ctx)
	if err != nil {
		return err
	}
	if err := o.needsEtcd(facts, hint.Plugin("status")); err != nil {
		return err
	}

	plan, err := noderejoin.Make(ctx, facts, o.Node(), noderejoin.Request{
		Endpoints: endpoints, ClusterID: o.ClusterID, DataDir: o.OthersData, Mode: noderun.Mode(o.Mode), ID: o.ID, Now: time.Now(),
		StartKubelet: o.StartKubelet,
	})
	if err != nil {
		return err
	}
	if err := plan.Check(ctx, facts, o.Node()); err != nil {
		return err
	}

	if o.DryRun {
		return o.Print(o.Streams.Out, results.RejoinPlan{Plan: plan})
	}

	cli.Show(o.Streams, results.RejoinPlan{Plan: plan})
	if err := cli.Confirm(ctx, o.Streams, o.Yes, "Stop the control plane of this node and rejoin?"); err != nil {
		return err
	}

	return o.begin(ctx, o.Settings, func(folder *journal.Folder, work noderun.Options) (*journal.Run, error) {
		return noderejoin.Run(ctx, folder, plan, work)
	})
}

// reportOf returns the report of a run of any kind.
func reportOf(run *journal.Run) cli.Object {
	plan := run.Plan()
	switch {
	case noderejoin.IsPlan(plan):
		return results.NewRejoinReport(run.Name, string(run.State().Outcome), nodeapi.NewRunPlan(plan))
	case noderebuild.IsPlan(plan):
		return newRebuildReport(run)
	}
	return newWorkReport(run)
}
