package snapshotx

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdStatus returns the command "status".
func NewCmdStatus(streams Streams, opts *Options) *cobra.Command {
	o := &StatusOptions{Input: Input{Options: opts, streams: streams}}
	return &cobra.Command{
		Use:   "status FILE",
		Short: "Show revision, hash and size of a snapshot",
		Long: `The output has the same fields and values as in etcdutl, including the number of
live keys and the storage version. FILE can also be a copy of member/snap/db,
compressed with zstd or gzip, or - for standard input. It is never modified.

-w json also shows the SHA-256, members, alarms, authentication, leases, the
compacted revision, and whether the keys belong to a Kubernetes cluster.

For the URL or directory of a continuous backup (an archive), the output lists
the periods that can be restored, and any gaps.

If a restore would fail, the exit code is the same: 5 for damage, such as a
wrong SHA-256, and 6 if it would be refused, as with the alarm CORRUPT. Of a
large archive, or without the key, status reads only a part; verify reads all.`,
		Example: `  etcdctl-snapshot-x status snapshot.db -w table

  # Does the SHA-256 at the end of the file match?
  etcdctl-snapshot-x status snapshot.db -w json | jq -r .trailer

  # Which period does a continuous backup cover?
  etcdctl-snapshot-x status s3://backups/prod --archive-key archive-read.key`,
		GroupID:     groupInspect,
		Annotations: map[string]string{archivecmd.Whole: ""},
		Args:        oneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = args[0]
			return o.Run(cmd.Context())
		},
	}
}

// StatusOptions are the flags of status.
type StatusOptions struct {
	Input
}

// Run prints the status.
func (o *StatusOptions) Run(ctx context.Context) error {
	if url, moment, ok := archivecmd.Named(o.File); ok && moment == "" {
		return o.archiveStatus(ctx, url)
	}

	var st *snapshot.Status
	var verdict error
	err := o.readSnapshot(ctx, func(f *snapshot.File, p *output.Progress) (err error) {
		if st, err = f.ReadStatus(ctx, snapshot.StatusOptions{Digest: true, Progress: p}); err != nil {
			return err
		}
		verdict = soundness.OfStatus(f, st).Check(soundness.Restore)
		return nil
	})
	if err != nil {
		return err
	}

	if err := statusResult(st).Print(o.streams.Out, o.Format); err != nil {
		return err
	}
	if verdict != nil {
		return verdict
	}

	if st.RaisedFrom > 0 && o.Format != output.JSON {
		fmt.Fprintf(o.streams.ErrOut, "note: the revision was raised: the last change has revision %d, and a restore starts at %d or above\n", st.RaisedFrom, st.CurrentRevision)
	}
	if st.Loss != nil {
		fmt.Fprint(o.streams.ErrOut, folded("warning: "+st.Loss.Warning()), lossWords(st.Loss))
	}

	if st.Trailer == snapshot.TrailerMissing {
		fmt.Fprintln(o.streams.ErrOut, "warning: there is no SHA-256, because this is a copy of member/snap/db: changed bits in values cannot be detected")
	}
	return nil
}

// statusResult returns the status with the field names of etcdutl.
func statusResult(st *snapshot.Status) output.Result {
	return output.Result{
		JSON: st,
		Fields: []output.Field{
			{Name: "Hash", Column: "hash", Value: st.Hash, Text: fmt.Sprintf("%x", st.Hash)},
			{Name: "Revision", Column: "revision", Value: st.Revision},
			{Name: "Keys", Column: "total keys", Value: st.TotalKey},
			{Name: "Size", Column: "total size", Value: st.TotalSize, Text: output.Size(st.TotalSize)},
			{Name: "Version", Column: "version", Value: st.Version},
		},
	}
}

// lossWords returns the details of a partial salvage.
func lossWords(l *schema.Loss) (text string) {
	for _, line := range l.Details() {
		text += folded("- " + output.Clean(line))
	}
	return text
}

// archiveStatus prints the status of an archive.
func (o *StatusOptions) archiveStatus(ctx context.Context, url string) error {
	listing, err := archivecmd.ReadListing(ctx, &o.Archives, url)
	if err != nil {
		return err
	}
	return cmp.Or(listing.Result().Print(o.streams.Out, o.Format), listing.Refusal)
}
