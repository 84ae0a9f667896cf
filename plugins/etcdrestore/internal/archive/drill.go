package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/backup/drill"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchiveDrill returns the command "archive drill".
func NewCmdArchiveDrill(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveDrillOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:   "drill [URL[@MOMENT]]",
		Short: "Test whether the archive can be restored",
		Long: `Restores the latest state, a point in time or a snapshot FILE into a temporary
etcd, compares the hash of all data, and cleans up. That etcd only accepts local
connections, and no cluster is changed. TMPDIR needs twice the database size.

If the archive has a PKI backup from keep-pki, its keys must decrypt all
Secrets, or the test fails. To test the nodes, use the ready command. For a
nightly test, see "kubectl etcd-restore help drill".

` + installedHelp,
		Example: `  kubectl etcd-restore archive drill s3://backups/prod \
    --archive-key archive-read.key`,
		Annotations: map[string]string{cli.AnnotationCluster: ""},
		Args:        optional(oneURLOrMoment),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.Snapshot, err = readableOrInstalled(cmd, streams, opts, args); err != nil {
				return err
			}
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

func oneURLOrMoment(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return command.UsageError(cmd, fmt.Errorf("one URL of an archive expected, got %d arguments", len(args)))
	}
	return nil
}

// ArchiveDrillOptions contains the flags of archive drill.
type ArchiveDrillOptions struct {
	*cli.Options
	Snapshot string
	Etcd     string

	streams cli.Streams
}

// AddFlags adds the flags to fs.
func (o *ArchiveDrillOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Etcd, "etcd", "", "etcd `PROGRAM` for the test, 3.5 or later (default: etcd in PATH)")
}

// Validate implements command.Options.
func (o *ArchiveDrillOptions) Validate() error { return nil }

// Run restores the archive, serves the data, compares it, and removes everything.
func (o *ArchiveDrillOptions) Run(ctx context.Context) (err error) {
	if o.Snapshot, err = o.Archives.File(ctx, o.Snapshot); err != nil { // the installed archive is not fetched yet
		return err
	}

	reporter := o.Reporter(o.streams)
	defer reporter.Finish()
	proven, err := drill.Run(ctx, drill.Config{Snapshot: o.Snapshot, Etcd: o.Etcd, Progress: reporter})
	if err != nil {
		return err
	}

	secrets, err := o.checkSecrets(ctx)
	if err != nil {
		return err
	}
	if url, _, ok := o.Archives.Named(o.Archives.Name(o.Snapshot)); ok {
		o.note(ctx, url)
	}

	return o.Print(o.streams.Out, archiveDrill{
		cli.Kind("ArchiveDrill"), o.Archives.Name(o.Snapshot), proven.Revision, proven.Keys, fmt.Sprintf("%08x", proven.HashKV),
		proven.Version, proven.Restored.Seconds(), proven.Started.Seconds(), secrets,
	})
}

// checkSecrets decrypts the data with the keys that a rebuild would take from the archive. An archive without such files
// passes, because the user may keep the keys elsewhere.
func (o *ArchiveDrillOptions) checkSecrets(ctx context.Context) (s drilledSecrets, err error) {
	dir := ""
	kept, err := o.Archives.PKIFor(ctx, o.Snapshot)
	if err == nil {
		dir, err = o.Archives.Unpack(kept.Files, "the backup of keep-pki")
	}
	if err != nil && !errors.Is(err, archivecmd.ErrNoPKI) {
		return s, err
	}

	file, err := snapshot.OpenContext(ctx, o.Snapshot)
	if err != nil {
		return s, err
	}
	defer file.Close()
	s.Encrypted, err = noderebuild.CheckKeys(ctx, file, dir)

	switch {
	case dir == "" && s.Encrypted > 0:
		s.Unknown = "the API server's encryption keys are not in the backup"
	case errors.Is(err, contents.ErrEncryptionUnknown), errors.Is(err, kubeobject.ErrPrefixes):
		s.Unknown = err.Error()
	case errors.Is(err, contents.ErrUnreadable):
		return s, output.WithHint(fmt.Errorf("the data can be restored, but not on new machines: %w", err),
			"back up the current keys, and test again a minute later: %s", hint.Plugin("archive keep-pki", o.Archives.URL(o.Snapshot)))
	default:
		return s, err
	}
	return s, nil
}

// note stores the time of the restore test in the archive, for archive status.
func (o *ArchiveDrillOptions) note(ctx context.Context, url string) {
	place, err := o.Archives.Open(ctx, url)
	if err == nil {
		err = place.NoteDrill(ctx, time.Now())
	}
	if err != nil {
		fmt.Fprintf(o.streams.ErrOut, "archive status will not show this restore test: %v\n", err)
	}
}

// archiveDrill is the output of archive drill -o json.
type archiveDrill struct {
	cli.TypeMeta
	Snapshot string  `json:"snapshot"` // snapshot or point in time that was restored
	Revision int64   `json:"revision"`
	Keys     int64   `json:"keys"`
	HashKV   string  `json:"hashKV"` // hash of all records, the same in the archive and the restored etcd
	Version  string  `json:"etcdVersion"`
	Restored float64 `json:"restoredSeconds"` // duration of the restore
	Started  float64 `json:"startedSeconds"`  // time until etcd served the data

	Secrets drilledSecrets `json:"secrets"`
}

// drilledSecrets is the result of decrypting the values that an API server has encrypted.
type drilledSecrets struct {
	Encrypted int    `json:"encrypted"`         // number of such values
	Unknown   string `json:"unknown,omitempty"` // why they were not decrypted; absent if the stored keys decrypt all of them
}

func (d archiveDrill) Words() string {
	var p output.Page
	p.Fact("Source:", "%s, restored in %s", d.Snapshot, duration(d.Restored))
	p.Fact("Server:", "etcd %s, ready after %s", d.Version, duration(d.Started))
	p.Fact("Data:", "all keys (%d) at revision %d match the backup (hash %s)", d.Keys, d.Revision, d.HashKV)
	if s := d.Secrets; s.Unknown != "" {
		p.Fact("Secrets:", "decryption is NOT TESTED: %s", s.Unknown)
	} else if s.Encrypted > 0 {
		p.Fact("Secrets:", "%s decrypted with the backed-up keys", output.Count(s.Encrypted, "encrypted value"))
	}
	p.Line("The data of this revision can be restored. All files of this test were removed.")
	p.Line("Other revisions, the nodes and the CAs were not tested.")
	return p.String()
}

func duration(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second)).Round(10 * time.Millisecond)
}
