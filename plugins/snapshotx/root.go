// Package snapshotx contains the commands of etcdctl-snapshot-x, one per file. Flags and output are
// compatible with etcdctl and etcdutl.
package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/plugins/internal/secret"
)

const (
	groupBackup  = "backup"
	groupInspect = "inspect"
)

// Streams are the standard streams of a command.
type Streams = output.Streams

// Run runs the command line args (without the program's name) and returns the
// exit code. It prints the error, if any.
func Run(ctx context.Context, streams Streams, args []string) int {
	args = command.Version(args)
	opts := newOptions()

	mask, streams := secret.Guard(streams)
	fetcher, streams := archivecmd.NewFetcher(streams)
	defer fetcher.Close()

	root := newRoot(streams, opts)
	mask.Learn(root, args)
	args = command.First(root, args, "snapshot")    // etcdctl and etcdutl have "snapshot" before the command
	mistake := otherCommands().Redirect(root, args) // before arguments are fetched from archives
	servePipes(root, fetcher)
	fetcher.Serve(root, &opts.Archives, func() archive.Progress { return opts.Reporter(streams) })
	root.SetArgs(args)
	if len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd) {
		command.DropBackquotes(root)
	}

	err := mistake
	if err == nil {
		err = command.Execute(ctx, root)
	}

	err = hints(&opts.Archives).Aim(err)
	code := exitcode.Of(err, exitTable())
	if exitcode.IsOutputClosed(code, err) {
		return exitcode.OutputClosed
	}
	if code == exitcode.Interrupted {
		err = exitcode.Interrupt(err)
		output.DropEcho(streams.ErrOut)
	}

	switch {
	case err == nil:
	case opts.Format == output.JSON:
		output.ErrorJSON(streams.ErrOut, err, int(code))
	default:
		output.Error(streams.ErrOut, err)
	}
	return int(code)
}

// hints returns the target for the commands that this program suggests.
func hints(access *archivecmd.Access) hint.Target {
	return hint.Target{Program: hint.SnapshotXName, Keys: archivecmd.KeyFlags(access)}
}

// NewRoot returns all commands, to generate manuals and completions. To run a command line, use Run, which
// also returns the exit code.
func NewRoot(streams Streams) *cobra.Command {
	return newRoot(streams, newOptions())
}

func newRoot(streams Streams, opts *Options) *cobra.Command {
	conn := newConnection()
	root := &cobra.Command{
		Use:   hint.SnapshotXName,
		Short: "Back up, restore and salvage the data of etcd 3.4 to 3.7",
		Long: `The flags and file formats are the same as in "etcdctl snapshot" and "etcdutl
snapshot". "help compatibility" lists the differences. Every global flag can
also be set with the environment variable ETCDCTL_<FLAG>.`,
		Example: `  # Back up etcd
  etcdctl-snapshot-x save snapshot.db --endpoints https://10.0.0.1:2379

  # Restore that backup into a new data directory
  etcdctl-snapshot-x restore snapshot.db --data-dir /var/lib/etcd-new \
    --name m1 --initial-cluster m1=https://10.0.0.1:2380`,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			command.SplitLists(cmd.Flags(), "seen-revision", "seen-endpoint")
			return setFromEnvironment(cmd)
		},
	}

	command.Prepare(root)
	command.Group(root)
	root.SetIn(streams.In)
	root.SetOut(streams.Out) // help has no secrets, and shells read the completions
	root.SetErr(streams.ErrOut)

	opts.AddFlags(root.PersistentFlags())
	acceptIgnored(root.PersistentFlags())
	conn.AddFlags(root.PersistentFlags())
	command.Must(opts.registerCompletion(root))
	showConnectionFlagsOnlyWhereUsed(root)

	root.AddGroup(
		&cobra.Group{ID: groupBackup, Title: "Backup and restore:"},
		&cobra.Group{ID: groupInspect, Title: "Inspection:"},
	)
	root.AddCommand(
		NewCmdSave(streams, opts, conn),
		NewCmdArchive(streams, opts, conn),
		NewCmdStatus(streams, opts),
		NewCmdVerify(streams, opts),
		NewCmdHashKV(streams, opts),
		NewCmdSalvage(streams, opts),
		NewCmdRevision(streams, opts, conn),
		NewCmdRestore(streams, opts, conn),
		NewCmdUndo(streams, opts, conn),
		NewCmdVersion(streams, opts),
	)

	archivecmd.ShowKeyFlags(root, "save", "archive", "archive copy", "archive drill", "archive prune", "archive repair", "status", "verify", "hashkv", "revision", "restore", "undo")
	command.Builtin(root)
	markSecrets(root)
	return root
}

// markSecrets marks the string flags whose values are not secret. Flags for key files are only secret if
// the value is the key itself.
func markSecrets(root *cobra.Command) {
	secret.Mark(root, secret.File, "archive-key", "cacert", "cert", "key", "sse-c-key")
	secret.Mark(root, secret.Open,
		"add", "base", "continue", "data-dir", "discovery-srv", "discovery-srv-name", "endpoints", "etcd", "expect-sha256", "for", "from", "give-up",
		"initial-advertise-peer-urls", "initial-cluster", "initial-cluster-token", "keep", "keep-daily", "keep-monthly", "keep-weekly",
		"learner", "limit-upload", "metrics", "name",
		"output", "output-dir", "remove", "seen-data-dir", "seen-endpoint", "seen-revision", "spool", "sse", "sse-kms-key-id", "tail", "target-version", "wal-dir")
}

// acceptIgnored adds flags of etcdctl and etcdutl that have no effect here, so that their command lines
// work. This program never waits for a lock, and escapes binary keys.
func acceptIgnored(fs *pflag.FlagSet) {
	fs.Duration("timeout", 0, "")
	fs.Bool("debug", false, "")
	fs.Bool("hex", false, "")
	fs.Int("max-request-bytes", 0, "") // etcd sends a snapshot in small messages
	fs.Int("max-recv-bytes", 0, "")
	for _, name := range []string{"timeout", "debug", "hex", "max-request-bytes", "max-recv-bytes"} {
		fs.Lookup(name).Hidden = true
	}
}

// NewCmdVersion returns the command "version".
func NewCmdVersion(streams Streams, opts *Options) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this program",
		Example: "  etcdctl-snapshot-x version",
		Args:    command.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return versionResult(command.ReadBuildInfo()).Print(streams.Out, opts.Format)
		},
	}
}

func versionResult(v command.BuildInfo) output.Result {
	return output.Result{
		Simple: fmt.Sprintf("%s %s (%s, %s)", hint.SnapshotXName, v.Version, v.Go, v.Platform),
		Fields: []output.Field{
			{Name: "Version", Column: "version", Value: v.Version},
			{Name: "Go", Column: "go", Value: v.Go},
			{Name: "Platform", Column: "platform", Value: v.Platform},
		},
		JSON: v,
	}
}

// Results returns an empty result for each command that prints JSON, by the name of its schema.
func Results() map[string]any {
	return map[string]any{
		"archive-copy":   archivecmd.Copied{},
		"archive-drill":  archivecmd.Drilled{},
		"archive-keygen": archivecmd.Keys{},
		"archive-prune":  archivecmd.Pruned{},
		"archive-status": archivecmd.Listing{},
		"archive-verify": verifiedArchive{},
		"archive-save":   savedArchiveJSON{},
		"copy-save":      savedCopyJSON{},

		"hashkv":   keyspace.Hash{},
		"restore":  planJSON{},
		"revision": revisionJSON{},
		"salvage":  salvageJSON{},
		"save":     saveJSON{},
		"status":   snapshot.Status{},
		"undo":     undoReport{},
		"verify":   verifyJSON{},
		"version":  command.BuildInfo{},
	}
}

// errReport is returned if a command has succeeded, but its result could not be printed.
var errReport = errors.New("the report could not be written")

// printable is a result that can be printed in all output formats.
type printable interface {
	Print(io.Writer, output.Format) error
}

// printDone prints the result of a command that has changed something. If that fails, the error includes
// done, because the change remains.
func printDone(o *Options, streams Streams, done string, r printable) error {
	if err := r.Print(streams.Out, o.Format); err != nil {
		return output.WithHint(fmt.Errorf("%s, but %w: %w", done, errReport, err), "check what has been done before you run it again")
	}
	return nil
}
