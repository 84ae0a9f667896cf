package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdCheck returns the command "check".
func NewCmdCheck(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &CheckOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "check [RUN]",
		Short: "Check that the control plane is healthy",
		Long: `The checks change nothing. They cover:

  etcd        the planned members, one leader, the same data on all members, no
              alarms, and a revision above those of the old cluster, whose
              watches end with "compacted"
  Kubernetes  all API servers are ready, controllers and kubelets renew their
              leases, and no webhook fails for a pod in "default" (a dry run)
  nodes       kubeadm's configuration matches the manifests, and no temporary
              files are left

Each line shows its evidence. RUN is the ID of a restore, by default the last
one. Without a restore, the checks that need one are skipped.

` + cli.CheckCodes,
		Example: `  kubectl etcd-restore check --ssh root@cp1,root@cp2,root@cp3

  # cp3 is down, and was excluded from the restore
  kubectl etcd-restore check --ssh root@cp1,root@cp2 --exclude-node cp3`,
		Args:              command.Between(0, 1, "one RUN"),
		Annotations:       map[string]string{cli.AnnotationCluster: ""},
		ValidArgsFunction: cli.CompleteOnce(completeRuns(o.ClusterOptions)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}
			return o.Run(cmd.Context(), cli.RunArgument(args))
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(registerNodes(o.ClusterOptions, cmd))
	return cmd
}

// CheckOptions contains the flags of check.
type CheckOptions struct {
	*cli.ClusterOptions
	cli.WaitOptions
	ExcludeNode []string
}

// AddFlags adds the flags to fs.
func (o *CheckOptions) AddFlags(fs *pflag.FlagSet) {
	o.ClusterOptions.AddFlags(fs)
	o.StatefulSet.AddFlags(fs)
	o.WaitOptions.AddFlags(fs)
	fs.StringArrayVar(&o.ExcludeNode, "exclude-node", nil, "exclude this `NODE` (repeatable)")
}

// Validate reports invalid and conflicting flags.
func (o *CheckOptions) Validate() error {
	if o.Wait < 0 {
		return errors.New("--wait must not be negative")
	}
	return o.ClusterOptions.Validate()
}

// Run checks the control plane.
func (o *CheckOptions) Run(ctx context.Context, run string) error {
	o.Workers = true
	nodes, err := cli.Open(ctx, o.ClusterOptions)
	if err != nil {
		return err
	}
	defer nodes.Close()

	rounds := nodes.Rounds(run)
	rounds.TryPod = true
	answered := o.Waiting("the nodes to answer")
	report, err := o.Until(ctx, func(ctx context.Context) (*proof.Report, error) {
		plane, report, err := nodes.Observe(ctx, rounds, o.ExcludeNode)
		if err != nil {
			return nil, err
		}
		report.AddStatus(plane.Verdict.State, plane.Verdict.Message, o.next(plane))
		return report, nil
	})
	answered()
	if err != nil {
		return err
	}

	if err := o.Print(o.Streams.Out, results.CheckReport{TypeMeta: cli.Kind("Check"), Report: report}); err != nil {
		return err
	}
	return report.Err()
}

// next returns the hint for the verdict of status, or "" if another check has it. Only status gives advice about the members,
// so that there are no contradictions.
func (o *CheckOptions) next(plane *topology.ControlPlane) string {
	onlyChecks := slices.ContainsFunc(plane.Findings, func(f topology.Finding) bool { return f.Kind == topology.CheckFailed })
	if onlyChecks || onlyUpgradeIsAtRisk(plane) {
		return ""
	}
	if steps := (advice{ClusterOptions: o.ClusterOptions}).Commands(plane); len(steps) == 1 || plane.Verdict.OnlyChecked {
		return strings.Join(steps, "; ")
	}
	return hint.Plugin("status").For(o)
}

// onlyUpgradeIsAtRisk reports whether all members serve, and each problem is older data that the next upgrade would use.
func onlyUpgradeIsAtRisk(plane *topology.ControlPlane) bool {
	atRisk := 0
	for _, n := range plane.Nodes {
		if n.Report != nil && n.Report.Data.UpgradeData != "" {
			atRisk++
		}
	}
	return atRisk > 0 && len(plane.Findings) <= atRisk && plane.Verdict.Serving == plane.Verdict.Voters
}
