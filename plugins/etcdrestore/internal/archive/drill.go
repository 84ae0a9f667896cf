package archive

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/drill"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/page"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archiveinput"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
)

// NewCmdArchiveDrill returns the command "archive drill".
func NewCmdArchiveDrill(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &ArchiveDrillOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:   "drill URL[@MOMENT]",
		Short: "Test whether the archive can be restored",
		Long: `Test whether the archive can be restored. The command restores the newest state,
or the given point in time, into a temporary directory, and starts a separate
etcd with this data. It compares the hash of all data, and removes everything.
No cluster is changed. A snapshot FILE works, too.

The test uses the etcd in your PATH, or --etcd. It must be version 3.5 or later.
It only accepts local connections. TMPDIR needs space for twice the size of the
database. To run the test every night, see docs/runbooks/drill.md.

` + exitcode.Help(exitcode.OK, exitcode.Failed, exitcode.BadUsage, exitcode.Integrity, exitcode.Interrupted),
		Example: `  kubectl etcd-restore archive drill s3://backups/prod \
    --archive-key archive-read.key`,
		Args: oneURLOrMoment,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Snapshot = args[0]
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
	fs.StringVar(&o.Etcd, "etcd", "", "etcd `PROGRAM` that serves the restored state (default: the one on the PATH)")
}

// Validate implements command.Options.
func (o *ArchiveDrillOptions) Validate() error { return nil }

// Run restores the archive, serves the data, compares it, and removes everything.
func (o *ArchiveDrillOptions) Run(ctx context.Context) error {
	reporter := o.Reporter(o.streams)
	defer reporter.Finish()
	proven, err := drill.Run(ctx, drill.Config{Snapshot: o.Snapshot, Etcd: o.Etcd, Progress: reporter})
	if err != nil {
		return err
	}
	if url, _, ok := archiveinput.Named(o.Archives.Name(o.Snapshot)); ok {
		o.note(ctx, url)
	}
	return o.Print(o.streams.Out, archiveDrill{
		cli.Kind("ArchiveDrill"), o.Archives.Name(o.Snapshot), proven.Revision, proven.Keys, fmt.Sprintf("%08x", proven.HashKV),
		proven.Version, proven.Restored.Seconds(), proven.Started.Seconds(),
	})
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
}

func (d archiveDrill) Words() string {
	var p page.Page
	p.Fact("restored", "%s, in %s", d.Snapshot, duration(d.Restored))
	p.Fact("served", "by etcd %s, after %s", d.Version, duration(d.Started))
	p.Fact("compared", "all %d keys at revision %d: hash %s in both", d.Keys, d.Revision, d.HashKV)
	p.Line("The archive can be restored. All files of this test were removed.")
	return p.String()
}

func duration(seconds float64) time.Duration {
	return time.Duration(seconds * float64(time.Second)).Round(10 * time.Millisecond)
}
