package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdRecover returns the command "recover".
func NewCmdRecover(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &RecoverOptions{ClusterOptions: cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:         "recover [SNAPSHOT|ARCHIVE]",
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.OnNodes: "", archivecmd.Cached: ""},
		Short:       "Find what is broken, and fix it with the least data loss",
		Long: `recover starts or restarts what is down, repairs files of the control plane,
resumes an unfinished restore, rejoins or removes members, compacts a full
database, or restores. It shows the action and the data loss, asks first, and
then repeats the diagnosis. After an interruption, run it again.

A restore uses the newest data among the members, their disks, the backups that
"archive status" lists, kubeadm's copy, and the argument. To go back in time,
use "restore".

If a machine does not answer, recover asks whether it is gone for good. Without
a terminal, it prints the steps and exits with 4. --exclude-node leaves out a
node. Only --assert-destroyed removes a member, or states that its disk no
longer exists: if it runs again after a restore, you get a split brain. --yes
and --accept never imply that flag.

The risks for --accept are:
  unproven      writes that only the lost members had may be missing
  repair        the data is rebuilt from a damaged database
  loss          some data is lost, or newer data is set aside
  backup        writes after the restored data are lost
  divergent     data with another history is set aside, or the backup is from
                another cluster
  corrupt       the data has the alarm CORRUPT, so its values may be wrong
  other-run     another user or command may have begun the unfinished restore
                or rejoin
  other-source  the source is not the backup you named
  compaction    old revisions of a full database remain only in a snapshot
  restart       a program is started, stopped or restarted, although it may be
                stopped on purpose
  reconfigure   files of a node or the members of the cluster change
  safeguards    an API server loses settings for audit or admission`,
		Example: `  # With the API server down: over ssh, or on the only node
  kubectl etcd-restore recover --ssh root@cp1,root@cp2,root@cp3
  sudo kubectl etcd-restore recover --local

  # With a backup, in case no member has newer data
  kubectl etcd-restore recover snapshot.db --ssh root@cp1,root@cp2,root@cp3

  # In a script: also start what is stopped
  kubectl etcd-restore recover --ssh root@cp1,root@cp2,root@cp3 \
    --yes --accept restart

  # cp2 and cp3 no longer exist, and neither do their disks
  kubectl etcd-restore recover --ssh root@cp1 \
    --exclude-node cp2,cp3 --assert-destroyed cp2,cp3

  # etcd in a StatefulSet; only show what would be done
  kubectl etcd-restore recover --statefulset milvus/etcd --dry-run`,
		Args: command.Between(0, 1, "one SNAPSHOT or ARCHIVE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Backup = strings.Join(args, "")
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(cmd.RegisterFlagCompletionFunc("accept", cobra.FixedCompletions(remedy.RiskNames(remedy.Risks()), cobra.ShellCompDirectiveNoFileComp)))
	command.Must(cmd.RegisterFlagCompletionFunc("data-dir-mode", cobra.FixedCompletions(cli.Modes(), cobra.ShellCompDirectiveNoFileComp)))
	command.Must(registerNodes(&o.ClusterOptions, cmd))
	return cmd
}

// RecoverOptions contains the flags of recover.
type RecoverOptions struct {
	cli.ClusterOptions
	Backup          string // a local path, NODE:PATH, or ""
	Yes, DryRun     bool
	Accept          []string
	IgnorePreflight []string
	ExcludeNode     []string
	Destroyed       []string
	Mode            string

	given *clusterrestore.Source // Backup, if it is a local file
	local *topology.Snapshot     // describes that file
}

// AddFlags adds the flags to fs.
func (o *RecoverOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	fs.BoolVarP(&o.Yes, "yes", "y", false, "do not ask for confirmation, unless there is a risk that --accept does not name")
	fs.StringSliceVar(&o.Accept, "accept", nil, "with --yes: `RISKS` that you accept. For data that save refuses without --allow-partial or --allow-data-loss, give loss")
	addExcludeFlag(fs, &o.ExcludeNode)
	addDestroyedFlag(fs, &o.Destroyed)
	addModeFlag(fs, &o.Mode)
	fs.BoolVar(&o.DryRun, "dry-run", false, "only show what would be done")
	fs.StringSliceVar(&o.IgnorePreflight, "ignore-preflight-errors", nil, "`CHECKS` whose errors are only warnings, or all")
}

// Validate reports invalid and conflicting flags.
func (o *RecoverOptions) Validate() error {
	for _, name := range o.Accept {
		if all := remedy.RiskNames(remedy.Risks()); !slices.Contains(all, name) {
			return fmt.Errorf("--accept takes %s, not %q", strings.Join(all, ", "), name)
		}
	}
	if err := validateMode(o.Mode); err != nil {
		return err
	}
	return o.ClusterOptions.Validate()
}

// Run recovers the control plane.
func (o *RecoverOptions) Run(ctx context.Context) error {
	if err := o.StatefulSet.RefuseNodePaths(o.Backup); err != nil {
		return err
	}

	if o.Backup != "" && !notation.IsNodePath(o.Backup) {
		o.given = clusterrestore.NewSource(snapshot.Input{Path: o.Backup}, nil)
		defer o.given.Close()
		o.local = new(fleet.ReadSnapshot(ctx, &o.given.Input))
		if o.local.Err != nil {
			return o.local.Err
		}
	}

	cli.BeBrief(o.Options)
	o.Workers = true
	o.Pods.Patience = fleet.Timeout
	o.SurveyTimeout = fleet.Timeout

	over := o.Waiting("the nodes to answer")
	f, err := cli.OpenAny(ctx, &o.ClusterOptions)
	over()
	if err != nil {
		return err
	}
	defer o.Disconnect(f.Nodes)
	return o.recover(ctx, f)
}

// recovering is one call of recover. It is the cluster and the user of remedy.Recover, and writes its report.
type recovering struct {
	*RecoverOptions
	fleet  *fleet.Fleet
	report recoveryReport
	begun  time.Time

	screens      map[*remedy.Remedy]*screen
	latest       *topology.ControlPlane // survey
	introduced   *topology.ControlPlane // whose verdict was printed before a question
	changedFiles bool                   // since the last survey, so the kubeconfig may be another one
}

func (o *RecoverOptions) newRecovering(f *fleet.Fleet) *recovering {
	report := recoveryReport{TypeMeta: cli.Kind("Recovery"), Remedies: []*screen{}, Next: []string{}}
	return &recovering{RecoverOptions: o, fleet: f, report: report, begun: time.Now(), screens: map[*remedy.Remedy]*screen{}}
}

func (o *RecoverOptions) recover(ctx context.Context, f *fleet.Fleet) error {
	r := o.newRecovering(f)
	err := r.run(ctx)
	if r.report.Outcome == "" {
		return err
	}

	if r.report.Outcome == remedy.Recovered || r.report.Outcome == remedy.NothingToDo {
		r.report.Kubectl = r.tryKubeconfig(ctx)
	}
	return errors.Join(err, o.PrintDone(o.Streams, "recover has ended", r.report))
}

// run recovers the control plane, and completes the report.
func (r *recovering) run(ctx context.Context) error {
	result, err := remedy.Recover(ctx, r, r, r.request())
	return r.describe(ctx, result, err)
}

// request returns the flags for remedy.Recover.
func (r *recovering) request() remedy.Request {
	q := remedy.Request{
		Choice:    topology.Choice{Exclude: r.ExcludeNode, Destroyed: r.Destroyed},
		HasBackup: r.Backup != "",
		Backup:    r.local,
		Preflight: nodefix.Preflight{Mode: r.Mode, Ignore: r.IgnorePreflight},
		InPods:    r.fleet.Set != nil,
		Yes:       r.Yes,
		DryRun:    r.DryRun,
	}
	for _, name := range r.Accept {
		q.Accept = append(q.Accept, remedy.Risk(name))
	}
	return q
}
