package snapshotx

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

func newCmdArchivePrune(streams Streams, opts *Options) *cobra.Command {
	o := &archivePruneOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:   "prune URL --keep TIME",
		Short: "Delete snapshots and changes that are no longer needed",
		Long:  archivecmd.PruneHelp,
		Example: `  etcdctl-snapshot-x archive prune s3://backups/prod --keep 30d
  etcdctl-snapshot-x archive prune s3://backups/prod --keep 30d --yes

  # Any point in time for 14 days, daily snapshots for 90 days, then monthly
  etcdctl-snapshot-x archive prune s3://backups/prod --yes \
    --keep 14d --keep-daily 90d --keep-monthly forever

  # Stop keeping the monthly snapshots
  etcdctl-snapshot-x archive prune s3://backups/prod --yes \
    --keep 14d --keep-daily 90d --give-up monthly`,
		Annotations: map[string]string{archivecmd.Whole: ""},
		Args:        oneArchive,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.url = args[0]
			return command.Run(cmd, o)
		},
	}

	o.Prune.AddFlags(cmd.Flags())
	return cmd
}

type archivePruneOptions struct {
	*Options
	archivecmd.Prune
	url     string
	streams Streams
}

// Run lists the outdated snapshots, and deletes them with --yes.
func (o *archivePruneOptions) Run(ctx context.Context) error {
	pruned, unseen, err := o.Prune.Run(ctx, &o.Archives, o.url)
	if err != nil {
		return err
	}
	if unseen != nil {
		fmt.Fprintf(o.streams.ErrOut, "warning: unfinished uploads were not looked for: %v\n", unseen)
	}

	return printDone(o.Options, o.streams, "deleted them", output.Result{
		JSON: pruned, Simple: strings.TrimSpace(pruned.Words()),
		Fields: []output.Field{
			{Name: "Deleted", Column: "deleted", Value: pruned.Deleted},
			{Name: "Bases", Column: "bases", Value: len(pruned.Bases)},
			{Name: "Size", Column: "size", Value: pruned.Size, Text: output.Size(pruned.Size)},
			{Name: "Unfinished", Column: "unfinished", Value: pruned.Unfinished},
			{Name: "Thinned", Column: "thinned", Value: len(pruned.Thinned)},
		},
	})
}
