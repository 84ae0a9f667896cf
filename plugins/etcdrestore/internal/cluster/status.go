package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdStatus returns the command "status".
func NewCmdStatus(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &StatusOptions{ClusterOptions: cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:         "status [SNAPSHOT...]",
		Args:        cobra.ArbitraryArgs,
		Annotations: map[string]string{cli.AnnotationCluster: ""},
		Short:       "Show the state of the control plane and the next steps",
		Long: `status changes nothing. It lists each node's etcd member, kubelet and API
server, and inconsistencies between the nodes, Kubernetes and etcd. Without a
quorum, it recommends the fix with the least data loss. For each SNAPSHOT, it
shows what a restore would lose.

If all members are healthy, it also runs the checks of "check", and names those
that it leaves out: it calls no webhooks, and only compares the members' data
below 64 MB, because the comparison delays writes.

The exit code is 0 in all states. In JSON, verdict.state is healthy, degraded,
down, split (split brain), lost (etcd runs without the cluster's data),
unfinished, external or unknown.`,
		Example: `  # With the API server up
  kubectl etcd-restore status

  # With the API server down: over ssh; what would two snapshots lose?
  kubectl etcd-restore status --ssh root@cp1,root@cp2,root@cp3 \
    a.db b.db

  # In a script
  kubectl etcd-restore status -o json | jq -r .verdict.state`,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Snapshots = args
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(registerNodes(&o.ClusterOptions, cmd))
	return cmd
}

// StatusOptions contains the flags of status.
type StatusOptions struct {
	cli.ClusterOptions
	ChoiceOptions
	Snapshots []string
	Watch     bool
	Timeout   time.Duration

	hashes []proof.Hash // last comparison of the members' data
}

// AddFlags adds the flags to fs.
func (o *StatusOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	o.ChoiceOptions.AddFlags(fs)
	fs.BoolVar(&o.Watch, "watch", false, "refresh every two seconds, until Ctrl-C")
	fs.DurationVar(&o.Timeout, "node-timeout", fleet.Timeout, "how long to wait for a node to answer")
}

// Validate reports invalid and conflicting flags.
func (o *StatusOptions) Validate() error {
	if o.Timeout <= 0 {
		return errors.New("--node-timeout must be positive")
	}
	return o.ClusterOptions.Validate()
}

// Run shows the status.
func (o *StatusOptions) Run(ctx context.Context) error {
	o.Workers = true
	o.Pods.Patience = o.Timeout
	o.SurveyTimeout = o.Timeout
	if o.Watch {
		return o.watch(ctx)
	}

	asked := "the nodes"
	if o.StatefulSet.Target != "" {
		asked = "the work pods"
	} else if o.HasKubeconfig() {
		asked += " and the API server"
	}
	answered := o.Waiting(asked + " to answer")
	defer answered()

	nodes, err := cli.OpenAny(ctx, &o.ClusterOptions)
	if err != nil {
		return err
	}
	defer nodes.Close()

	status, err := o.diagnose(ctx, nodes)
	if err != nil {
		return err
	}

	answered()
	return o.Print(o.Streams.Out, status)
}

// diagnose returns the state of the control plane, with the next steps.
func (o *StatusOptions) diagnose(ctx context.Context, f *fleet.Fleet) (clusterStatus, error) {
	plane, err := f.Status(ctx, fleet.SurveyRequest{Choice: o.Choice(), Timeout: o.Timeout, Snapshots: o.Snapshots, Compare: true, Hashes: o.hashes, OnlyShown: true})
	if err != nil {
		return clusterStatus{}, err
	}
	o.hashes = plane.Hashes

	status := o.newClusterStatus(plane)
	status.onlyEtcd = withoutKubernetes(plane) && !o.HasKubeconfig()
	if f.Set != nil {
		status.onlyEtcd = true
		status.StatefulSet = f.Set.String()
	}
	if f.Why != nil {
		status.Next = append(deniedSteps(f.Why, o.Hints()), status.Next...)
	}
	return status, nil
}

// clusterStatus is the output of status -o json.
type clusterStatus struct {
	cli.TypeMeta
	*topology.ControlPlane
	Next    []string `json:"next"`              // commands to run next, in this order
	Recover string   `json:"recover,omitempty"` // one command that does the first of these steps, or all

	Backups []inventory.KnownBackup `json:"backups,omitempty"` // that the nodes know

	StatefulSet string `json:"statefulSet,omitempty"` // NAMESPACE/NAME, with --statefulset

	hints    hint.Target
	here     bool // only this machine was asked
	onlyEtcd bool // neither the hosts nor a kubeconfig show Kubernetes, so the text leaves it out
}

func (o *StatusOptions) newClusterStatus(plane *topology.ControlPlane) clusterStatus {
	return clusterStatus{
		TypeMeta: cli.Kind("ControlPlaneStatus"), ControlPlane: plane, Next: o.Commands(plane), Recover: o.recoverCommand(plane),
		Backups: plane.KnownBackups(), hints: o.Hints(), here: o.Local && len(o.SSH) == 0,
	}
}

// Commands returns the next steps as commands that the user can paste.
func (o *StatusOptions) Commands(plane *topology.ControlPlane) []string {
	advisor := o.advisor(plane)
	return append(advisor.Commands(plane), advisor.restoreAllSteps(plane, plane.BestSnapshot())...)
}

// advisor returns the writer of commands, with the backup that a restore by recover needs.
func (o *StatusOptions) advisor(plane *topology.ControlPlane) advice {
	v := plane.Verdict
	advisor := advice{ClusterOptions: &o.ClusterOptions, members: o.Members, exclude: o.ExcludeNode}
	switch _, without := remedy.RestoreWithout(plane); {
	case remedy.Choose(plane, len(o.Snapshots) > 0).Kind != remedy.Restore && !without:
	case plane.BestSnapshot() != "":
		advisor.source = plane.BestSnapshot()
	case v.Salvage == nil && v.Archive == "" && v.Older == nil:
		advisor.source = "SNAPSHOT"
	}
	return advisor
}

// recoverCommand returns the command recover, or "" if it would only print the same steps.
func (o *StatusOptions) recoverCommand(plane *topology.ControlPlane) string {
	if !remedy.Choose(plane, len(o.Snapshots) > 0).Kind.Acts() || o.Members != "" {
		return ""
	}
	return o.advisor(plane).recover(plane).For(o)
}
