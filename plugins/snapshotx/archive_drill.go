package snapshotx

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

func newCmdArchiveDrill(streams Streams, opts *Options) *cobra.Command {
	o := &archiveDrillOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:   "drill URL[@MOMENT]",
		Short: archivecmd.DrillSummary,
		Long:  archivecmd.DrillHelp,
		Example: `  etcdctl-snapshot-x archive drill s3://backups/prod \
    --archive-key archive-read.key
  etcdctl-snapshot-x archive drill snapshot.db`,
		Args: command.Between(1, 1, "one URL of an archive"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.snapshot = args[0]
			return command.Run(cmd, o)
		},
	}

	o.Drill.AddFlags(cmd.Flags())
	return cmd
}

type archiveDrillOptions struct {
	*Options
	archivecmd.Drill
	snapshot string
	streams  Streams
}

func (o *archiveDrillOptions) Validate() error { return nil }

// Run tests the snapshot, and records the test in its archive.
func (o *archiveDrillOptions) Run(ctx context.Context) error {
	reporter := o.Reporter(o.streams)
	defer reporter.Finish()
	in := &snapshot.Input{Path: o.snapshot}
	defer in.Close()
	drilled, err := o.Drill.Run(ctx, &o.Archives, in, reporter)
	if err != nil {
		return err
	}
	reporter.Finish()

	secrets := ""
	if drilled.Kubernetes {
		secrets = "decryption is NOT TESTED"
	}
	text := drilled.Describe(secrets)
	if drilled.Kubernetes && o.mayHavePKI(ctx) {
		text += "The archive only records a test that also checks its keys for Secrets:\n  " +
			hint.Plugin("archive drill", drilled.Snapshot).For(hints(&o.Archives))
	} else {
		drilled.Record(ctx, &o.Archives, o.streams.ErrOut)
	}

	result := output.Result{
		JSON: drilled, Simple: strings.TrimSuffix(text, "\n"),
		Fields: []output.Field{
			{Name: "Revision", Column: "revision", Value: drilled.Revision},
			{Name: "Keys", Column: "keys", Value: drilled.Keys},
			{Name: "Hash", Column: "hash", Value: drilled.HashKV},
			{Name: "Version", Column: "version", Value: drilled.Version},
			{Name: "Authentication", Column: "authentication", Value: string(drilled.Authentication)},
		},
	}
	if err := result.Print(o.streams.Out, o.Format); err != nil {
		return err
	}
	return drilled.Err()
}

// mayHavePKI reports whether the archive has a backup of keep-pki, or if that is unknown.
func (o *archiveDrillOptions) mayHavePKI(ctx context.Context) bool {
	_, err := o.Archives.PKIFor(ctx, o.snapshot)
	return !errors.Is(err, archivecmd.ErrNoPKI)
}
