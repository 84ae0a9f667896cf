package snapshotx

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/archiver"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdArchive returns the command "archive" with its subcommands.
func NewCmdArchive(streams Streams, opts *Options, conn *Connection) *cobra.Command {
	o := &ArchiveOptions{Options: opts, Connection: conn, streams: streams}
	cmd := &cobra.Command{
		Use:   "archive URL",
		Short: "Back up a cluster continuously, for point-in-time recovery",
		Long: `The command writes a continuous backup (the archive) until it is stopped: a
snapshot, then every change. A disaster loses the changes of one --interval, or
more if the storage or all archivers were down. It writes nothing to etcd, but
slows its writes if all CPUs are busy. If you run it on several hosts, one of
them writes, and another takes over when that one stops.

URL is a local or network directory, s3://BUCKET/PREFIX in any S3-compatible
object storage, or azure://CONTAINER/PREFIX in Azure Blob Storage. Configure
credentials and endpoints as for the aws and az commands. To select a point in
time, give URL@MOMENT to any command that takes a snapshot FILE.

An archive belongs to one cluster, even after that cluster is restored. Another
cluster can only write to it with --continue.

Data of a member with the alarm CORRUPT is never archived. The command then uses
another member of the cluster, even one that is not in --endpoints. If there is
none, it waits, or with --once exits with 6.`,
		Example: `  # Once: create a key for reading, to be kept safe, and a key for writing
  etcdctl-snapshot-x archive keygen

  # On a host of the cluster
  etcdctl-snapshot-x archive s3://backups/prod --archive-key archive-write.key

  # On any other computer
  export ETCDCTL_ARCHIVE_KEY=archive-read.key
  etcdctl-snapshot-x status s3://backups/prod
  etcdctl-snapshot-x restore s3://backups/prod@14:32 --data-dir /var/lib/new`,
		GroupID:     groupBackup,
		Annotations: map[string]string{annotationDials: "", archivecmd.Whole: ""},
		Args:        oneArchive,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.URL = args[0]
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	cmd.AddCommand(newCmdArchiveKeygen(streams, opts), newCmdArchiveDrill(streams, opts),
		newCmdArchiveCopy(streams, opts), newCmdArchivePrune(streams, opts), newCmdArchiveRepair(streams, opts))
	return cmd
}

// oneArchive is the cobra.PositionalArgs of commands with exactly one argument, the URL of an archive.
func oneArchive(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return command.UsageError(cmd, fmt.Errorf("one URL of an archive expected, got %d arguments", len(args)))
	}
	if name := intendedCommand(cmd, args[0]); name != "" {
		return exitcode.Usage(output.WithHint(fmt.Errorf("%q looks like a command, not like the URL of an archive", args[0]),
			"did you mean: %s --help? If it is a directory, write ./%s", name, args[0]))
	}
	if url, _, ok := archivecmd.Named(args[0]); ok && url != args[0] {
		return command.UsageError(cmd, fmt.Errorf("%s is a point in time of an archive: give %s", args[0], url))
	}
	return nil
}

// intendedCommand returns the command that the user probably meant by word: a subcommand of cmd, perhaps
// misspelled, a top-level command, or a command of the kubectl plugin or of another backup tool. It returns "" if there
// is none, or if word is an existing file.
func intendedCommand(cmd *cobra.Command, word string) string {
	if _, err := os.Lstat(word); err == nil {
		return ""
	}

	var below []string
	for _, c := range cmd.Commands() {
		below = append(below, c.Name())
	}
	if name := command.Nearest(word, below); name != "" {
		return cmd.CommandPath() + " " + name
	}

	if c, _, err := cmd.Root().Find([]string{word}); err == nil && c != cmd.Root() {
		return c.CommandPath()
	}

	switch word {
	case "list", "ls", "show", "info":
		return cmd.Root().CommandPath() + " status"
	case "check":
		return cmd.Root().CommandPath() + " verify"
	case "delete", "forget", "rm":
		return cmd.CommandPath() + " prune"
	case "init", "create", "start", "stop", "run", "once":
		return cmd.CommandPath()
	case "install", "remove", "keep-pki", "get-pki":
		return hint.Plugin("archive " + word).String()
	}
	return ""
}

// ArchiveOptions are the flags of archive.
type ArchiveOptions struct {
	*Options
	*Connection
	URL string

	Interval    time.Duration
	BaseEvery   time.Duration
	Spool       string
	SpoolSize   int64
	Unencrypted bool
	Once        bool
	Cluster     bool
	Continue    string
	Metrics     string
	Heartbeat   archivecmd.Heartbeat

	streams Streams
}

// AddFlags adds the flags to fs.
func (o *ArchiveOptions) AddFlags(fs *pflag.FlagSet) {
	fs.DurationVar(&o.Interval, "interval", 10*time.Second, "how often changes are stored")
	fs.DurationVar(&o.BaseEvery, "base-every", 24*time.Hour, "how often a new snapshot is taken")
	fs.StringVar(&o.Spool, "spool", "", "`DIR` for changes that are not in the archive yet (default: in the user's cache directory)")
	fs.Int64Var(&o.SpoolSize, "spool-size", 4<<30, "maximum `BYTES` of changes in --spool")
	fs.BoolVar(&o.Unencrypted, "unencrypted", false, "archive without a key: everyone with access to the archive can read it")
	fs.BoolVar(&o.Once, "once", false, "store one snapshot and exit, for cron")
	fs.BoolVar(&o.Cluster, "cluster", false, "also use the cluster members that are not in --endpoints")
	fs.StringVar(&o.Continue, "continue", "", "`TIMELINE` of another cluster that this cluster replaces")
	fs.StringVar(&o.Metrics, "metrics", "", "serve metrics for Prometheus at `ADDRESS`, such as :9379")
	o.Heartbeat.AddFlags(fs)
	o.Archives.Writing.AddFlags(fs)
}

// Validate reports invalid and conflicting flags.
func (o *ArchiveOptions) Validate() error {
	switch {
	case o.Interval < time.Second:
		return fmt.Errorf("--interval must be at least 1s, not %s", o.Interval)
	case o.BaseEvery < o.Interval:
		return fmt.Errorf("--base-every must not be shorter than --interval, %s", o.Interval)
	case o.SpoolSize <= 0:
		return fmt.Errorf("--spool-size must be positive, not %d", o.SpoolSize)
	case o.Unencrypted && o.Archives.KeyFile != "":
		return errors.New("--unencrypted and --archive-key, or ETCDCTL_ARCHIVE_KEY, contradict each other")
	case !o.Unencrypted && !o.Archives.HasKey():
		return fmt.Errorf("--archive-key is missing: create a key with `%s`, or use --unencrypted", hint.SnapshotX("archive keygen"))
	}
	return archivecmd.CheckLine(o.Continue)
}

// Run archives the cluster until it is stopped.
func (o *ArchiveOptions) Run(ctx context.Context) error {
	monitor, err := o.Heartbeat.Monitor()
	if err != nil {
		return err
	}
	if err := o.Archives.Check(o.URL); err != nil {
		return err
	}

	if err := archiver.CheckPlace(o.URL); err != nil {
		return err
	}

	place, err := o.Archives.Place(ctx, o.URL)
	if err != nil {
		return err
	}
	if err := place.CheckKeyApart(ctx); err != nil {
		return err
	}
	if !o.Unencrypted {
		if place.Key, err = o.Archives.WritingKey(); err != nil {
			return err
		}
	}
	if place.Key.Reads() {
		fmt.Fprintln(o.streams.ErrOut, "warning: this key can also read the archive: use archive-write.key in the cluster")
	}

	if o.Unencrypted { // any other error is an outage, which the archiver waits out
		if err := bucket.ProbeEncryption(ctx, place.Bucket); errors.Is(err, bucket.ErrSetting) {
			return err
		}
	}

	spool, err := o.spool()
	if err != nil {
		return err
	}

	log := newArchiveLog(o.streams.ErrOut, o.Format, o.URL, !o.Unencrypted)
	log.meter.sample.SnapshotSeconds = o.BaseEvery.Seconds()
	log.status.IntervalSeconds = o.Interval.Seconds()
	if o.Metrics != "" {
		stop, err := log.serve(o.Metrics, place)
		if err != nil {
			return err
		}
		defer stop()
	}

	etcd, err := o.Config(ctx, o.streams)
	if err != nil {
		return err
	}
	client, err := etcdclient.Dial(ctx, etcd)
	if err != nil {
		return err
	}
	defer client.Close()

	work := archiver.Config{
		Client: client, Archive: place, Interval: o.Interval, BaseEvery: o.BaseEvery,
		Spool: spool, SpoolSize: o.SpoolSize, Continue: o.Continue, Listener: log,
		Listed: o.Cluster,
		Dial: func(endpoints []string) (*etcdclient.Client, error) {
			again := etcd
			again.Endpoints = endpoints
			return etcdclient.Dial(ctx, again)
		},
	}

	if o.Once {
		if err := archiver.Once(ctx, work); err != nil {
			return explainSeal(ctx, place, err)
		}
		log.recordLoss(ctx, place)
		if monitor != nil {
			log.beat(ctx, monitor, time.Now())
		}
		return nil
	}

	go log.refreshRegularly(ctx, place)
	go log.examineRegularly(ctx, place)
	if monitor != nil {
		go log.beatRegularly(ctx, monitor)
	}
	err = archivecmd.RunUnlessDeleted(ctx, o.URL, func(ctx context.Context) error { return archiver.Run(ctx, work) })
	if !errors.Is(err, context.Canceled) {
		return err
	}
	log.stopped()
	return nil
}

// explainSeal returns archive.ErrKey instead of err if a seal is only wrong because the key belongs to another archive.
func explainSeal(ctx context.Context, place *archive.Archive, err error) error {
	if !errors.Is(err, archive.ErrSeal) {
		return err
	}
	place.Admit(ctx)
	if keyErr := place.CheckKey(ctx); errors.Is(keyErr, archive.ErrKey) {
		return output.WithHint(keyErr, "give the %s of this archive, or --unencrypted if it has none; or use another URL", archivecmd.WriteKeyFile)
	}
	return err
}

// spool returns a directory for changes that are not in the archive yet. Each archive has its own.
func (o *ArchiveOptions) spool() (string, error) {
	dir, url := o.Spool, o.URL
	if dir == "" {
		var err error
		if url, err = absoluteURL(url); err != nil { // archivers in different working directories share the default
			return "", err
		}
		if dir, err = secretpath.Spool.Create(); err != nil {
			return "", exitcode.Usage(output.WithHint(fmt.Errorf("no directory for changes that are not in the archive yet: %w", err), "give a directory with --spool"))
		}
	}
	return filepath.Join(dir, fmt.Sprintf("%x", sha256.Sum256([]byte(url)))[:16]), nil
}

// absoluteURL returns a relative directory with its absolute path, and any other URL unchanged.
func absoluteURL(url string) (string, error) {
	if strings.Contains(url, "://") || filepath.IsAbs(url) {
		return url, nil
	}
	return filepath.Abs(url)
}
