package etcdrestore

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cluster"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/node"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/object"
)

// These names are released: other programs use them. Their implementation can move.
//
//revive:disable:exported They are documented where they are implemented.
type (
	ClusterOptions         = cli.ClusterOptions
	Format                 = cli.Format
	Nodes                  = fleet.Nodes
	Options                = cli.Options
	PruneFlags             = cli.PruneFlags
	RunPlan                = nodeapi.RunPlan
	Streams                = cli.Streams
	TypeMeta               = cli.TypeMeta
	Unreached              = fleet.Unreached
	WaitOptions            = cli.WaitOptions
	CheckOptions           = cluster.CheckOptions
	ChoiceOptions          = cluster.ChoiceOptions
	CleanupOptions         = cluster.CleanupOptions
	PlanOptions            = cluster.PlanOptions
	PruneOptions           = cluster.PruneOptions
	RejoinOptions          = cluster.RejoinOptions
	ReportOptions          = cluster.ReportOptions
	ResumeOptions          = cluster.ResumeOptions
	RollbackOptions        = cluster.RollbackOptions
	RunOptions             = cluster.RunOptions
	SaveOptions            = cluster.SaveOptions
	StatusOptions          = cluster.StatusOptions
	WorkOptions            = cluster.WorkOptions
	NodeCheckOptions       = node.NodeCheckOptions
	NodeFollowOptions      = node.NodeFollowOptions
	NodeLeaveOptions       = node.NodeLeaveOptions
	NodeOptions            = node.NodeOptions
	NodePlanOptions        = node.NodePlanOptions
	NodePruneOptions       = node.NodePruneOptions
	NodeReceiveOptions     = node.NodeReceiveOptions
	NodeRejoinOptions      = node.NodeRejoinOptions
	NodeRollbackOptions    = node.NodeRollbackOptions
	NodeRunOptions         = node.NodeRunOptions
	NodeSaveOptions        = node.NodeSaveOptions
	NodeSendOptions        = node.NodeSendOptions
	NodeSweepOptions       = node.NodeSweepOptions
	NodeWorkOptions        = node.NodeWorkOptions
	CheckEncryptionOptions = object.CheckEncryptionOptions
	DiffOptions            = object.DiffOptions
	EtcdOptions            = object.EtcdOptions
	GetOptions             = object.GetOptions
	LsOptions              = object.LsOptions
	ObjectsOptions         = object.ObjectsOptions
	UndoOptions            = object.UndoOptions
)

// Output formats.
const (
	JSON = cli.JSON
	Text = cli.Text
	YAML = cli.YAML
)

// Constructors of the commands, and Formats.
var (
	Formats               = cli.Formats
	NewCmdCheck           = cluster.NewCmdCheck
	NewCmdCheckEncryption = object.NewCmdCheckEncryption
	NewCmdCleanup         = cluster.NewCmdCleanup
	NewCmdDiff            = object.NewCmdDiff
	NewCmdGet             = object.NewCmdGet
	NewCmdLs              = object.NewCmdLs
	NewCmdNodeAgentPod    = node.NewCmdNodeAgentPod
	NewCmdNodeCheck       = node.NewCmdNodeCheck
	NewCmdNodeDrop        = node.NewCmdNodeDrop
	NewCmdNodeFollow      = node.NewCmdNodeFollow
	NewCmdNodeInstall     = node.NewCmdNodeInstall
	NewCmdNodeLeave       = node.NewCmdNodeLeave
	NewCmdNodePlan        = node.NewCmdNodePlan
	NewCmdNodePrune       = node.NewCmdNodePrune
	NewCmdNodeReceive     = node.NewCmdNodeReceive
	NewCmdNodeRejoin      = node.NewCmdNodeRejoin
	NewCmdNodeResume      = node.NewCmdNodeResume
	NewCmdNodeRollback    = node.NewCmdNodeRollback
	NewCmdNodeRun         = node.NewCmdNodeRun
	NewCmdNodeRuns        = node.NewCmdNodeRuns
	NewCmdNodeSave        = node.NewCmdNodeSave
	NewCmdNodeSend        = node.NewCmdNodeSend
	NewCmdNodeStatus      = node.NewCmdNodeStatus
	NewCmdNodeSweep       = node.NewCmdNodeSweep
	NewCmdNodeTell        = node.NewCmdNodeTell
	NewCmdPlan            = cluster.NewCmdPlan
	NewCmdPrune           = cluster.NewCmdPrune
	NewCmdRejoin          = cluster.NewCmdRejoin
	NewCmdReport          = cluster.NewCmdReport
	NewCmdResume          = cluster.NewCmdResume
	NewCmdRollback        = cluster.NewCmdRollback
	NewCmdRun             = cluster.NewCmdRun
	NewCmdSave            = cluster.NewCmdSave
	NewCmdStatus          = cluster.NewCmdStatus
)

// NewCmdNode returns the command "node".
func NewCmdNode(streams Streams, opts *Options) *cobra.Command {
	opts.Execute = func(ctx context.Context, streams Streams, args []string) int {
		return run(ctx, streams, cli.NewOptions(), false, args)
	}
	return node.NewCmdNode(streams, opts)
}

// NewCmdUndo returns the command "undo".
func NewCmdUndo(streams Streams, opts *Options) *cobra.Command {
	return object.NewCmdUndo(streams, opts, cluster.SaveUndoHistory)
}
