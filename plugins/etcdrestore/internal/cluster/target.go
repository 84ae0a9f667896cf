package cluster

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// target contains the operations that differ between hosts and a StatefulSet.
type target interface {
	// decode reads a plan of this kind.
	decode(plan []byte) (*clusterrestore.Plan, error)
	// plan plans a restore, and does not check it.
	plan(context.Context, *fleet.Fleet, clusterrestore.Request) (restoration, error)
	// proceed continues or undoes a run. "" is the unfinished one.
	proceed(ctx context.Context, o *ResumeOptions, run string, d direction) error
	// workOn is like proceed, but uses existing connections, and returns the result.
	workOn(ctx context.Context, o *ResumeOptions, f *fleet.Fleet, run string, d direction) (ending, error)
	history(context.Context, *fleet.Fleet) (nodeapi.History, error)
	// oldData saves the data that a run has replaced, and returns the request that restores it.
	oldData(ctx context.Context, o *RollbackOptions, f *fleet.Fleet, run string) (clusterrestore.Request, error)
	planRejoin(ctx context.Context, o *RejoinOptions, f *fleet.Fleet, name string) (*plannedRejoin, error)
	prune(context.Context, *fleet.Fleet, nodeapi.PruneRequest) (*nodeapi.Pruned, error)
	// journals returns the report of a run, without the checks. "" is the last restore.
	journals(ctx context.Context, nodes *fleet.Nodes, run string) (restoreReport, error)
	// commands returns steps as commands that the user can paste.
	commands(advice, *topology.ControlPlane, []decision.Step) []string
	// afterSave returns the command that follows a snapshot.
	afterSave(plane *topology.ControlPlane, file string) string
}

// The targets. The methods of onHosts are next to their commands.
type (
	onHosts struct{ *cli.ClusterOptions }
	inSet   struct{ *cli.ClusterOptions }
)

func targetOf(o *cli.ClusterOptions) target { return cli.ForTarget[target](o, onHosts{o}, inSet{o}) }

// restoration is a restore as plan, run and rollback --to-old-data show it to the user.
type restoration interface {
	// check completes and checks the plan. If compare is set, it also finds the objects that the restore loses.
	check(ctx context.Context, compare bool) error
	report() clusterPlanReport
	question() string
	// during calls ask, which shows the question. Meanwhile it may do work that can be undone, and undoes it if ask returns an error.
	during(ctx context.Context, ask func() error) error
	// run restores. flags is a struct with settings.
	run(ctx context.Context, s settings.Settings, hooks []hook) (ending, error)
}
