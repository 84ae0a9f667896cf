package snapshotx

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

func newCmdArchiveCopy(streams Streams, opts *Options) *cobra.Command {
	o := &archiveCopyOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:         "copy FROM TO",
		Short:       "Copy an archive incrementally to a second location",
		Long:        archivecmd.CopyHelp(),
		Example:     archivecmd.CopyExample("etcdctl-snapshot-x"),
		Annotations: map[string]string{archivecmd.Itself: ""},
		Args: func(cmd *cobra.Command, args []string) error {
			if err := o.SetArgs(args); err != nil {
				return command.UsageError(cmd, err)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return command.Run(cmd, o) },
	}

	o.Copy.AddFlags(cmd.Flags())
	o.Archives.Writing.AddFlags(cmd.Flags())
	return cmd
}

type archiveCopyOptions struct {
	*Options
	archivecmd.Copy
	streams Streams
}

// Run copies the archive, and prunes the copy with --keep.
func (o *archiveCopyOptions) Run(ctx context.Context) error {
	copied, err := o.Copy.Run(ctx, &o.Archives)
	if err != nil {
		return err
	}

	result := output.Result{
		JSON: copied, Simple: strings.TrimSpace(copied.Words()),
		Fields: []output.Field{
			{Name: "Snapshots", Column: "snapshots", Value: copied.Snapshots},
			{Name: "Segments", Column: "segments", Value: copied.Segments},
			{Name: "Size", Column: "size", Value: copied.Size, Text: output.Size(copied.Size)},
			{Name: "Revision", Column: "revision", Value: copied.Revision},
			{Name: "Damaged", Column: "damaged", Value: len(copied.Damaged)},
		},
	}
	if err := printDone(o.Options, o.streams, "copied the archive", result); err != nil {
		return err
	}
	return o.Failure(copied)
}
