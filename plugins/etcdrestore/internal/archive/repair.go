package archive

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdArchiveRepair returns the command "archive repair".
func NewCmdArchiveRepair(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveRepairOptions{ClusterOptions: &cli.ClusterOptions{Options: opts, Streams: streams}}
	cmd := &cobra.Command{
		Use:   "repair [URL]",
		Short: "Recover overwritten or deleted files of an archive",
		Long:  archivecmd.RepairHelp + "\n\n" + installedHelp,
		Example: `  export ETCDCTL_ARCHIVE_KEY=archive-read.key
  kubectl etcd-restore archive repair s3://backups/prod
  kubectl etcd-restore archive repair s3://backups/prod --yes`,
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.Whole: ""},
		Args:        optional(oneURL),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.URL, err = readableOrInstalled(cmd, streams, opts, args); err != nil {
				return err
			}
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// ArchiveRepairOptions contains the flags of archive repair. The command does not connect to the cluster.
type ArchiveRepairOptions struct {
	*cli.ClusterOptions
	archivecmd.Repair
	URL string
}

// AddFlags adds the flags to fs.
func (o *ArchiveRepairOptions) AddFlags(fs *pflag.FlagSet) { o.Repair.AddFlags(fs) }

// Validate implements command.Options. There is nothing to check.
func (o *ArchiveRepairOptions) Validate() error { return nil }

// Run lists the objects, and brings them back with --yes.
func (o *ArchiveRepairOptions) Run(ctx context.Context) error {
	repaired, err := o.Repair.Run(ctx, &o.Archives, o.URL)
	if err != nil {
		return err
	}
	return o.PrintDone(o.Streams, "the objects are recovered", archiveRepaired{cli.Kind("ArchiveRepaired"), repaired})
}

// archiveRepaired is the output of archive repair -o json.
type archiveRepaired struct {
	cli.TypeMeta
	archivecmd.Repaired
}

func (r archiveRepaired) Words() string { return r.Repaired.Words() + "\n" }
