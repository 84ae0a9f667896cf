package snapshotx

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdHashKV returns the command "hashkv".
func NewCmdHashKV(streams Streams, opts *Options) *cobra.Command {
	o := &HashKVOptions{Input: Input{Options: opts, streams: streams}}
	cmd := &cobra.Command{
		Use:   "hashkv FILE",
		Short: "Print the KV history hash of a snapshot",
		Long: `"etcdctl endpoint hashkv" prints the same hash for a member with the same
revision and compacted revision. FILE is never modified.`,
		Example: `  etcdctl-snapshot-x hashkv snapshot.db

  # Compare with a live member at revision 4711
  etcdctl-snapshot-x hashkv snapshot.db --rev 4711
  etcdctl endpoint hashkv --rev 4711`,
		GroupID:     groupInspect,
		Annotations: map[string]string{archivecmd.History: ""},
		Args:        oneFile,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.File = args[0]
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// HashKVOptions are the flags of hashkv.
type HashKVOptions struct {
	Input
	Rev int64
}

// AddFlags adds the flags to fs.
func (o *HashKVOptions) AddFlags(fs *pflag.FlagSet) {
	fs.Int64Var(&o.Rev, "rev", 0, "revision to hash up to (default: the latest)")
}

// Validate reports invalid and conflicting flags.
func (o *HashKVOptions) Validate() error {
	if o.Rev < 0 {
		return fmt.Errorf("--rev must not be negative, got %d", o.Rev)
	}
	return nil
}

// Run prints the hash.
func (o *HashKVOptions) Run(ctx context.Context) error {
	var h keyspace.Hash
	err := o.readSnapshot(ctx, func(f *snapshot.File, p *output.Progress) (err error) {
		h, err = f.HashKV(ctx, o.Rev, p)
		return err
	})
	if err != nil {
		return err
	}
	return hashResult(h).Print(o.streams.Out, o.Format)
}

// hashResult returns the hash with the field names of etcdutl.
func hashResult(h keyspace.Hash) output.Result {
	return output.Result{
		JSON: h,
		Fields: []output.Field{
			{Name: "Hash", Column: "hash", Value: h.Hash},
			{Name: "Hash revision", Column: "hash revision", Value: h.Revision},
			{Name: "Compact revision", Column: "compact revision", Value: h.CompactRevision},
		},
	}
}
