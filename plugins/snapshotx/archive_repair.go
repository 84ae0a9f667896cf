package snapshotx

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

func newCmdArchiveRepair(streams Streams, opts *Options) *cobra.Command {
	o := &archiveRepairOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:   "repair URL",
		Short: "Bring back objects that were overwritten or deleted",
		Long:  archivecmd.RepairHelp,
		Example: `  export ETCDCTL_ARCHIVE_KEY=archive-read.key
  etcdctl-snapshot-x archive repair s3://backups/prod
  etcdctl-snapshot-x archive repair s3://backups/prod --yes`,
		Annotations: map[string]string{archivecmd.Whole: ""},
		Args:        oneArchive,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.url = args[0]
			return command.Run(cmd, o)
		},
	}

	o.Repair.AddFlags(cmd.Flags())
	return cmd
}

type archiveRepairOptions struct {
	*Options
	archivecmd.Repair
	url     string
	streams Streams
}

func (o *archiveRepairOptions) Validate() error { return nil }

// Run lists the objects, and brings them back with --yes.
func (o *archiveRepairOptions) Run(ctx context.Context) error {
	repaired, err := o.Repair.Run(ctx, &o.Archives, o.url)
	if err != nil {
		return err
	}
	return printDone(o.Options, o.streams, "brought them back", output.Result{
		JSON: repaired, Simple: repaired.Words(),
		Fields: []output.Field{
			{Name: "Repaired", Column: "repaired", Value: repaired.Repaired},
			{Name: "Objects", Column: "objects", Value: len(repaired.Objects)},
		},
	})
}
