package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// NewCmdFixPaths returns the command "fix-paths".
func NewCmdFixPaths(streams shared.Streams, opts *shared.Options) *cobra.Command {
	o := &FixPathsOptions{ClusterOptions: &shared.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "fix-paths",
		Short: "Keep etcd at its restored data, and block its earlier paths",
		Long: shared.FixPathsLong + `

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Refused),
		Example: `  # Show the changes on all nodes
  kubectl etcd-restore fix-paths

  # Make them while no API server answers
  kubectl etcd-restore fix-paths --yes --ssh root@cp1,root@cp2,root@cp3`,
		Annotations: map[string]string{shared.AnnotationCluster: ""},
		Args:        command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context())
		},
	}
	o.ClusterOptions.AddFlags(cmd.Flags())
	cmd.Flags().BoolVarP(&o.Yes, "yes", "y", false, "make the changes, instead of only showing them")
	return cmd
}

// FixPathsOptions contains the flags of fix-paths.
type FixPathsOptions struct {
	*shared.ClusterOptions
	Yes bool
}

// Run shows the changes on all nodes, or makes them. A node that fails does not stop the other ones.
func (o *FixPathsOptions) Run(ctx context.Context) error {
	nodes, err := connect(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer nodes.Close()
	args := []string{"node", "fix-paths", "-o", "json"}
	if o.Yes {
		args = append(args, "--yes")
		fmt.Fprintln(o.Streams.ErrOut, shared.FixPathsWait)
	}
	reports, errs := askAll[shared.FixPathsReport](ctx, nodes.All, args...)
	report := shared.FixPathsReport{TypeMeta: shared.Kind("FixPaths"), DryRun: !o.Yes, Fixes: []shared.PathFix{}}
	var failed []error
	for i, n := range nodes.All {
		if errs[i] != nil {
			failed = append(failed, fmt.Errorf("%s: %w", n.Name(), errs[i]))
			continue
		}
		for _, f := range reports[i].Fixes {
			f.Node = n.Name()
			report.Fixes = append(report.Fixes, f)
		}
	}
	for _, f := range nodes.Failed {
		failed = append(failed, fmt.Errorf("%s: %w", f.Name, f.Err))
	}
	if len(failed) > 0 && len(report.Fixes) == 0 { // it is not known that there is nothing to fix
		return errors.Join(failed...)
	}
	return errors.Join(o.PrintDone(o.Streams, "the paths are fixed", report), errors.Join(failed...))
}
