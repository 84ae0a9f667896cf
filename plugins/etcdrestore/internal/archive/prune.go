package archive

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdArchivePrune returns the command "archive prune".
func NewCmdArchivePrune(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchivePruneOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "prune [URL] --keep TIME",
		Short: "Delete old data from an archive",
		Long:  archivecmd.PruneHelp + "\n\n" + installedHelp + "\nIt then only lists the data: --yes needs the URL.",
		Example: `  kubectl etcd-restore archive prune s3://backups/prod --keep 30d
  kubectl etcd-restore archive prune s3://backups/prod --keep 30d --yes

  # Keep every point in time for 14 days, one a day for 90, then one a month
  kubectl etcd-restore archive prune s3://backups/prod --yes \
    --keep 14d --keep-daily 90d --keep-monthly forever

  # Stop keeping the monthly snapshots
  kubectl etcd-restore archive prune s3://backups/prod --yes \
    --keep 14d --keep-daily 90d --give-up monthly`,
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.Whole: ""},
		Args:        optional(oneURL),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if err := o.Validate(); err != nil {
				return command.UsageError(cmd, err)
			}

			if o.URL, err = readableOrInstalled(cmd, streams, opts, args); err != nil {
				return err
			}
			if len(args) == 0 && o.Yes {
				return deletesOnlyWithURL(hint.Archive("prune", o.URL), append(o.Policy.Args(), "--yes"))
			}
			return o.Run(cmd.Context())
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchivePruneOptions contains the flags of archive prune. The command does not connect to the nodes.
type ArchivePruneOptions struct {
	*cli.ClusterOptions
	archivecmd.Prune
	URL string
}

// AddFlags adds the flags to fs.
func (o *ArchivePruneOptions) AddFlags(fs *pflag.FlagSet) { o.Prune.AddFlags(fs) }

// Validate reports invalid and conflicting flags.
func (o *ArchivePruneOptions) Validate() error { return o.Prune.Validate() }

// Run lists old objects, and deletes them with --yes.
func (o *ArchivePruneOptions) Run(ctx context.Context) error {
	pruned, listErr, err := o.Prune.Run(ctx, &o.Archives, o.URL)
	if err != nil {
		return err
	}
	if listErr != nil {
		o.Say("warning: the archive was not checked for unfinished uploads: %v", listErr)
	}
	return o.PrintDone(o.Streams, "the old data is deleted", archivePruned{cli.Kind("ArchivePruned"), pruned})
}

// archivePruned is the output of archive prune -o json.
type archivePruned struct {
	cli.TypeMeta
	archivecmd.Pruned
}
