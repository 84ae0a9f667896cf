package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdReport returns the command "report".
func NewCmdReport(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ReportOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "report [RUN [FILE]]",
		Short: "Write a report of a restore, with all steps and times",
		Long: `The report is in Markdown. It shows the plan and the known revisions, the data
loss, the downtime, how long each node worked and waited, all steps in
chronological order, and the current check results. It contains names and
addresses, but no secrets.

RUN is a run ID, by default that of the last restore on any node. A StatefulSet
keeps only the journal of its last restore or rejoin.`,
		Example: `  kubectl etcd-restore report 20261126T120000Z-4f2a incident.md \
    --ssh root@cp1,root@cp2,root@cp3`,
		Annotations: map[string]string{cli.AnnotationCluster: ""},
		Args:        command.Between(0, 2, "at most RUN and FILE"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) == 1 { // FILE
				return nil, cobra.ShellCompDirectiveDefault
			}
			return cli.CompleteOnce(completeRuns(o.ClusterOptions))(cmd, args, begun)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), cli.RunArgument(args), cli.RunArgument(args[min(1, len(args)):]))
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// ReportOptions contains the flags of report.
type ReportOptions struct {
	*cli.ClusterOptions
	NoCheck bool
}

// AddFlags adds the flags to fs.
func (o *ReportOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	fs.BoolVar(&o.NoCheck, "no-check", false, "omit the current results of the checks")
}

// Run writes the report.
func (o *ReportOptions) Run(ctx context.Context, run, file string) error {
	nodes, err := cli.Open(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer nodes.Close()

	r, err := targetOf(o.ClusterOptions).journals(ctx, nodes.Nodes, run)
	if err != nil {
		return err
	}

	if !o.NoCheck {
		checked := r.Run
		if r.StatefulSet != "" { // its claims only know the restores that have put data there
			checked = ""
		}
		if r.Checks, err = nodes.Check(ctx, checked, proof.Scope{Hints: o.Hints()}); err != nil {
			return err
		}
	}

	if file == "" {
		return o.Print(o.Streams.Out, r)
	}

	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return output.WithHint(fmt.Errorf("%w: %s", durable.ErrExists, file), "name another file")
	} else if err != nil {
		return err
	}
	return errors.Join(o.Print(f, r), f.Close())
}

func newRestoreReport(run string) restoreReport {
	return restoreReport{TypeMeta: cli.Kind("RestoreReport"), Run: run, Time: time.Now().UTC().Truncate(time.Second), Nodes: []reportedNode{}, Silent: []string{}}
}

func (o onHosts) journals(ctx context.Context, nodes *fleet.Nodes, run string) (restoreReport, error) {
	last, err := nodes.LastRestore(ctx)
	r := newRestoreReport(cmp.Or(run, last))
	if r.Run != "" {
		err = r.ask(ctx, nodes)
	}

	switch { // the hint of a node would only work on that node
	case errors.Is(err, transport.ErrConnection):
		return r, err
	case err != nil && last == "":
		return r, output.WithHint(err, "a report describes a restore; for the current state, run: %s", hint.Plugin("status").For(o))
	case err != nil && last != r.Run:
		return r, output.WithHint(err, "for the last restore, run: %s", hint.Plugin("report", last).For(o))
	case err != nil:
		return r, err
	}

	if r.Decision != nil && r.Decision.ID < last { // an ID starts with its time
		r.Later = last
	}
	return r, nil
}

// restoreReport is the output of report -o json.
type restoreReport struct {
	cli.TypeMeta
	Run      string                `json:"run"`
	Time     time.Time             `json:"time"` // when the report was written
	Decision *noderestore.Decision `json:"decision,omitempty"`
	Later    string                `json:"laterRestore,omitempty"` // ID of the last restore, if it began after this one
	Nodes    []reportedNode        `json:"nodes"`
	Silent   []string              `json:"silent"` // nodes without data about the run, and the reason
	Checks   *proof.Report         `json:"checks,omitempty"`

	StatefulSet string `json:"statefulSet,omitempty"` // NAMESPACE/NAME, with --statefulset; then it is the only node
}

// reportedNode describes the run on one node.
type reportedNode struct {
	Node string `json:"node"`
	results.RunReport
	Spent []spentTime `json:"spent"` // accounts for the whole time of the run

	host string // through which the node was reached; Node is the name of its member, which may not be a host
}

// ask asks all nodes about the run. Some nodes may not know it.
func (r *restoreReport) ask(ctx context.Context, nodes *fleet.Nodes) error {
	journals, errs := nodeapi.All(ctx, nodes.All, func(c nodeapi.Client, ctx context.Context) (nodeapi.Journal, error) { return c.Journal(ctx, r.Run) })
	if err := ctx.Err(); err != nil {
		return err
	}

	for i, n := range nodes.All {
		if errs[i] != nil {
			r.Silent = append(r.Silent, fleet.OnNode(n.Name(), errs[i]).Error())
			continue
		}

		name := n.Name()
		if journals[i].RunPlan != nil {
			name = journals[i].Member
		}
		r.Nodes = append(r.Nodes, reportedNode{name, results.NewRunReport(journals[i]), account(journals[i].Events), n.Name()})
		if r.Decision == nil {
			r.Decision = journals[i].Decision
		}
	}

	for _, f := range nodes.Failed {
		r.Silent = append(r.Silent, fleet.OnNode(f.Name, f.Err).Error())
	}
	if err := fleet.Unasked(nodes); err != nil {
		r.Silent = append(r.Silent, "other nodes: "+err.Error())
	}

	if len(r.Nodes) == 0 {
		return nodes.NoRun(errors.Join(errs...), errs...)
	}
	return nil
}
