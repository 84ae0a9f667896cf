package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/internal/runstate"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdPrune returns the command "prune".
func NewCmdPrune(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &PruneOptions{ClusterOptions: &shared.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "prune [RUN...]",
		Short: "Show and remove the files that old restores left on the nodes",
		Long: shared.PruneLong + `

RUN is the ID of a restore, or the name of a run on one of the nodes.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Refused),
		Example: `  # Show the stored files of all nodes, and which can be removed
  kubectl etcd-restore prune --ssh root@cp1,root@cp2,root@cp3`,
		Annotations:       map[string]string{shared.AnnotationCluster: ""},
		ValidArgsFunction: completeRuns(o.ClusterOptions),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), args)
		},
	}
	o.AddFlags(cmd.Flags())
	return cmd
}

// PruneOptions contains the flags of prune.
type PruneOptions struct {
	*shared.ClusterOptions
	shared.PruneFlags
}

// AddFlags adds the flags to fs.
func (o *PruneOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.PruneFlags.AddFlags(fs)
}

// Run lists or removes the files. It returns no error if only some nodes know a run.
func (o *PruneOptions) Run(ctx context.Context, names []string) error {
	nodes, err := connect(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer nodes.Close()
	if o.Yes && len(names) > 0 {
		if err := o.refuseUnfinished(ctx, nodes.All, names); err != nil {
			return err
		}
	}
	args := []string{"node", "prune", "-o", "json"}
	if o.All {
		args = append(args, "--all")
	}
	if o.Yes {
		args = append(args, "--yes")
	}
	args = append(append(args, "--"), names...)
	reports, errs := askAll[shared.PruneReport](ctx, nodes.All, args...)
	report := shared.PruneReport{TypeMeta: shared.Kind("Prune"), DryRun: !o.Yes, Items: []shared.PruneItem{}}
	var failed, strangers []error
	told := 0
	for i, n := range nodes.All {
		var exit *transport.ExitError
		if errors.As(errs[i], &exit) && exit.Code == int(exitcode.BadUsage) && len(nodes.All) > 1 && len(names) > 0 {
			strangers = append(strangers, errs[i])
			continue
		}
		if errs[i] != nil {
			failed = append(failed, fmt.Errorf("%s: %w", n.Name(), errs[i]))
			continue
		}
		told++
		report.Runs += reports[i].Runs
		for _, item := range reports[i].Items {
			item.Node = n.Name()
			report.Items = append(report.Items, item)
		}
	}
	for _, f := range nodes.Failed {
		failed = append(failed, fmt.Errorf("%s: %w", f.Name, f.Err))
	}
	if told == 0 {
		return errors.Join(append(failed, strangers...)...)
	}
	return errors.Join(o.PrintDone(o.Streams, "the files are removed", report), errors.Join(failed...))
}

// refuseUnfinished returns an error if one of the runs is not finished on all nodes. The other nodes would remove their
// old data, although a return to it needs a majority of them. It ignores nodes that do not answer, which may be lost.
func (o *PruneOptions) refuseUnfinished(ctx context.Context, nodes []transport.Node, names []string) error {
	lists, _ := askAll[shared.RunList](ctx, nodes, "node", "runs", "-o", "json")
	var ids []string
	for _, list := range lists {
		for _, name := range names {
			if r := runstate.Find(list.Items, name); r != nil && r.Plan != nil {
				ids = append(ids, r.DecisionID)
			}
		}
	}
	for i, list := range lists {
		for _, r := range list.Items {
			if !r.Finished() && r.Plan != nil && slices.Contains(ids, r.DecisionID) {
				return output.WithHint(fmt.Errorf("%w: %s on %s; nothing was removed", journal.ErrUnfinished, r.DecisionID, nodes[i].Name()),
					"finish it first: %s", o.Command("resume "+r.DecisionID))
			}
		}
	}
	return nil
}
