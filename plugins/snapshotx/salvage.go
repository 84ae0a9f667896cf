package snapshotx

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
)

// NewCmdSalvage returns the command "salvage".
func NewCmdSalvage(streams Streams, opts *Options) *cobra.Command {
	o := &SalvageOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:   "salvage DIR…",
		Short: "Create a snapshot from the data directories of failed members",
		Long: `The result is an ordinary snapshot for restore, verify and etcdutl. It includes
the WAL entries that are not in the members' databases yet. No snapshot can
contain keys of etcd's v2 API: if there are any, the output shows how to save
them.

Stop etcd first: the directories are only read, but must not change meanwhile.
Do not modify them beforehand, and copy them only with a tool that verifies the
copy. If a WAL is in a separate directory, give DIR,WAL-DIR or use --wal-dir.
Instead of DIR, you can also give one damaged snapshot.

The most recent WAL is used, by the rule of a Raft election. With directories
from at least half of the voters, the snapshot has every acknowledged write,
unless a disk has lost the end of its WAL. The default is then --tail=include.
With fewer directories, you must set --tail.

The entries, from several WALs if necessary, are replayed on the best intact
database. If no database is intact, one is repaired from its remaining pages and
the WAL. If the repair loses data or cannot be verified, the output describes
the loss, and you must accept it with --allow-data-loss.

If the WAL has lost its end, --allow-partial gives the exact state at its last
entry, where that can be proven. With --allow-data-loss, a repair also keeps the
later writes that it finds, although writes between them may be missing.

If you have snapshots taken since the last restore, give the newest as --base.
If it was saved from a member, and the WAL reaches back to it, it replaces the
database. Otherwise it only fills holes, if the database is damaged.

With --dry-run, the exit code is 0 even if the output lists required flags.`,
		Example: `  # Two of three disks survived: they are a majority
  etcdctl-snapshot-x salvage /mnt/m1/etcd /mnt/m2/etcd -o salvaged.db

  # Which directory would be used, and why?
  etcdctl-snapshot-x salvage /mnt/m1/etcd /mnt/m2/etcd --dry-run

  # Only one disk survived: keep all entries of its WAL
  etcdctl-snapshot-x salvage /var/lib/etcd -o salvaged.db --tail=include

  # Only its WAL is intact: replay it on last night's backup
  etcdctl-snapshot-x salvage /var/lib/etcd -o salvaged.db --tail=include \
    --base backup.db

  # Then restore it
  etcdctl-snapshot-x restore salvaged.db --data-dir /var/lib/etcd-new \
    --name m1 --initial-cluster m1=https://10.0.0.1:2380 \
    --seen-data-dir /var/lib/etcd`,
		GroupID: groupBackup,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return command.UsageError(cmd, errors.New("DIR is missing"))
			}
			return nil
		},
		ValidArgsFunction: completeDirs,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Dirs = args
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(o.registerCompletion(cmd))
	return cmd
}

// completeDirs lets the shell complete directories.
func completeDirs(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveFilterDirs
}

// SalvageOptions are the flags of salvage.
type SalvageOptions struct {
	*Options
	Dirs []string

	Output       string
	Base         string
	WALDirs      []string
	Tail         string
	AllowPartial bool
	KeepAlarms   bool
	DryRun       bool

	AllowDataLoss bool

	streams Streams
}

// AddFlags adds the flags to fs.
func (o *SalvageOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVarP(&o.Output, "output", "o", "", "`FILE` to write the snapshot to")
	fs.StringVar(&o.Base, "base", "", "snapshot `FILE` to replay the WAL on, or to fill the holes of a damaged database")
	fs.StringArrayVar(&o.WALDirs, "wal-dir", nil, "WAL `DIR`, one for each data directory, in the same order")
	fs.StringVar(&o.Tail, "tail", "", "`ENTRIES` to keep: include (the whole WAL) or committed (only entries that are known to be committed)")
	command.AddLossFlags(fs, &o.AllowPartial, &o.AllowDataLoss, "")
	fs.BoolVar(&o.KeepAlarms, "keep-alarms", false, "keep active alarms")
	fs.BoolVar(&o.DryRun, "dry-run", false, "only show which directory would be used, and why; with --output, exit like the real command")
}

func (o *SalvageOptions) registerCompletion(cmd *cobra.Command) error {
	tails := []string{string(salvage.TailInclude), string(salvage.TailCommitted)}
	return errors.Join(
		cmd.RegisterFlagCompletionFunc("tail", cobra.FixedCompletions(tails, cobra.ShellCompDirectiveNoFileComp)),
		cmd.MarkFlagDirname("wal-dir"),
	)
}

// Validate reports invalid and conflicting flags.
func (o *SalvageOptions) Validate() error {
	switch {
	case o.Output == "" && !o.DryRun:
		return errors.New("--output is missing: the file to write the snapshot to")
	case o.Output == stdin:
		return errors.New("--output must name a file: the report is printed to standard output")
	case o.Tail != "" && o.Tail != string(salvage.TailInclude) && o.Tail != string(salvage.TailCommitted):
		return fmt.Errorf("--tail must be include or committed, not %q", o.Tail)
	case len(o.WALDirs) > 0 && len(o.WALDirs) != len(o.Dirs):
		return fmt.Errorf("%d times --wal-dir for %d directories: use it once for each directory, or give DIR,WAL-DIR", len(o.WALDirs), len(o.Dirs))
	}
	return nil
}

// Run creates the snapshot, or prints the report of a dry run.
func (o *SalvageOptions) Run(ctx context.Context) error {
	base, err := o.Archives.File(ctx, o.Base)
	if err != nil {
		return err
	}

	cfg := salvage.Config{
		Sources: o.sources(), Output: o.Output, Base: base, Tail: salvage.Tail(o.Tail),
		AllowPartial: o.AllowPartial, AllowDataLoss: o.AllowDataLoss, KeepAlarms: o.KeepAlarms,
	}
	switch {
	case o.DryRun && o.Output == "":
		return o.failed(salvage.Examine(ctx, cfg))
	case o.DryRun:
		return o.failed(salvage.DryRun(ctx, cfg))
	}

	reporter := o.Reporter(o.streams)
	defer reporter.Finish()
	cfg.Progress = reporter
	report, err := salvage.Run(ctx, cfg)
	reporter.Finish()
	if err != nil {
		return o.failed(report, err)
	}
	return printDone(o.Options, o.streams, "salvaged into "+o.Output, o.report(report))
}

// failed prints the report, if there is one, although no snapshot was created. In a dry run, err can be
// nil.
func (o *SalvageOptions) failed(report *salvage.Report, err error) error {
	if report == nil {
		return err
	}
	return errors.Join(o.report(report).Print(o.streams.Out, o.Format), err)
}

// sources returns the data directories with the directories of their logs.
func (o *SalvageOptions) sources() (sources []salvage.Source) {
	for i, value := range o.Dirs {
		dir, walDir := splitDataDir(value)
		if len(o.WALDirs) > 0 {
			walDir = o.WALDirs[i]
		}
		sources = append(sources, salvage.Source{Dir: dir, WALDir: walDir})
	}
	return sources
}
