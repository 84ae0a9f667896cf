package archive

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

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
		Short: archivecmd.DrillSummary,
		Long: archivecmd.DrillHelp + `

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

	o.Drill.AddFlags(cmd.Flags())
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
	archivecmd.Drill
	Snapshot string

	streams cli.Streams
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
	in := &snapshot.Input{Path: o.Snapshot}
	defer in.Close()
	drilled, err := o.Drill.Run(ctx, &o.Archives, in, reporter)
	if err != nil {
		return err
	}

	secrets, err := o.checkSecrets(ctx, in)
	if err != nil {
		return err
	}
	drilled.Record(ctx, &o.Archives, o.streams.ErrOut)

	if err := o.Print(o.streams.Out, archiveDrill{cli.Kind("ArchiveDrill"), drilled, secrets}); err != nil {
		return err
	}
	return drilled.Err()
}

// checkSecrets decrypts the data with the keys that a rebuild would take from the archive. An archive without such files
// passes, because the user may keep the keys elsewhere.
func (o *ArchiveDrillOptions) checkSecrets(ctx context.Context, in *snapshot.Input) (s drilledSecrets, err error) {
	dir := ""
	kept, err := o.Archives.PKIFor(ctx, o.Snapshot)
	if err == nil {
		dir, err = o.Archives.Unpack(kept.Files, "the backup of keep-pki")
	}
	if err != nil && !errors.Is(err, archivecmd.ErrNoPKI) {
		return s, err
	}

	file, err := in.Open(ctx)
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

// archiveDrill is the output of archive drill -o json.
type archiveDrill struct {
	cli.TypeMeta
	archivecmd.Drilled

	Secrets drilledSecrets `json:"secrets"`
}

// drilledSecrets is the result of decrypting the values that an API server has encrypted.
type drilledSecrets struct {
	Encrypted int    `json:"encrypted"`         // number of such values
	Unknown   string `json:"unknown,omitempty"` // why they were not decrypted; absent if the stored keys decrypt all of them
}

func (d archiveDrill) Words() string {
	switch s := d.Secrets; {
	case s.Unknown != "":
		return d.Describe("decryption is NOT TESTED: " + s.Unknown)
	case s.Encrypted > 0:
		return d.Describe(output.Count(s.Encrypted, "encrypted value") + " decrypted with the backed-up keys")
	}
	return d.Describe("")
}
