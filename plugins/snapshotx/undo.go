package snapshotx

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/backup/keyundo"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdUndo returns the command "undo".
func NewCmdUndo(streams Streams, opts *Options, conn *Connection) *cobra.Command {
	o := &UndoOptions{Options: opts, conn: conn, streams: streams}
	cmd := &cobra.Command{
		Use:   "undo SNAPSHOT|URL|live KEY",
		Short: "Restore deleted keys into the running cluster",
		Long: `undo writes keys to the running cluster. It does not restore etcd itself, and
deletes nothing. Without --yes, it only shows the plan. It prints no values.

undo searches all of its source, and etcd's history after it, for deletions of
the selected keys. "live" is only etcd's history, and works without a backup
until etcd compacts it. With live or an archive, undo restores the only
deletion, and each key gets its last value. A snapshot gives its newest state,
if that has the last values of all missing keys. Otherwise undo writes nothing,
and prints a command for each choice. --revision and URL@MOMENT select a whole
state without a search, even if its keys had newer values later.

undo creates missing keys. With --force, it also replaces other values, unless
they have changed since the plan. Keys with a lease may be locks. They are only
restored without --prefix, and always expire. Kubernetes' keys are refused. In
KEY, \xNN is a byte.

Exit code 0 means that the selected keys are as they were, except for those
shown. It is 4 if a key could not be restored. With --yes, it is also 4 if
nothing was restored although existing keys differ. After an interruption, run
the same command again.`,
		Example: `  # A prefix was just deleted: first only show the keys, then restore them
  etcdctl-snapshot-x undo live /apisix/ --prefix
  etcdctl-snapshot-x undo live /apisix/ --prefix --yes

  # One key from a snapshot, even if it has another value now
  etcdctl-snapshot-x undo snapshot.db /service/pg/config --force --yes

  # The keys that an archive had ten minutes ago
  etcdctl-snapshot-x undo s3://backups/prod@-10m /apisix/ --prefix --yes`,
		GroupID:     groupBackup,
		Annotations: map[string]string{annotationDials: "", archivecmd.TakesKeys: "", command.TakesEmpty: "", command.Guide: "keys-deleted"},
		Args: func(cmd *cobra.Command, args []string) error {
			o.typedFlags = typedConnection(cmd.Flags()) // the environment has not set any flag yet
			if err := o.parseArgs(args); err != nil {
				return command.UsageError(cmd, err)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// UndoOptions are the flags of undo.
type UndoOptions struct {
	*Options
	keyundo.Selection
	Source       string
	Revision     int64 // 0: the source determines the state
	DeletedUntil int64 // 0: the whole state is restored
	Overwrite    keyundo.Options
	OtherCluster bool // write the keys of a cluster that is not known to be this one
	Yes          bool

	conn       *Connection
	typedFlags string // the connection flags on the command line, for suggested commands
	streams    Streams
}

// AddFlags adds the flags to fs.
func (o *UndoOptions) AddFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&o.Prefix, "prefix", false, "select all keys that begin with KEY")
	fs.Int64Var(&o.Revision, "revision", 0, "use the state at revision `N`, if that is still in the history")
	fs.Int64Var(&o.DeletedUntil, "deleted-until", 0, "with --revision or URL@MOMENT, only restore the keys that were deleted up to revision `N`, with their last values")
	fs.BoolVar(&o.Overwrite.Force, "force", false, "replace existing keys that differ")
	fs.Int64Var(&o.Overwrite.PlannedAt, "planned-at", 0, "with --force, keep values that were written after revision `N`; the plan prints it")
	fs.BoolVar(&o.OtherCluster, "allow-other-cluster", false, "copy the keys even if the source may be from another cluster")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "restore the keys instead of only showing them")
}

// parseArgs parses the arguments. As in etcdctl, an empty prefix selects all keys.
func (o *UndoOptions) parseArgs(args []string) error {
	switch {
	case len(args) == 1 && !o.isSource(args[0]):
		live := *o
		live.Key = notation.ParseKey(args[0])
		return output.WithHint(errors.New("the source is missing: a snapshot, an archive, or the word live"),
			"for a recent mistake, use etcd's history: %s", live.command(undosource.Live, o.Revision))
	case len(args) != 2:
		return fmt.Errorf("a source and one KEY expected, got %s", output.Count(len(args), "argument"))
	case args[0] == "":
		return errors.New("argument 1 is empty: is a variable not set?")
	case args[1] == "" && !o.Prefix:
		return errors.New("argument 2 is empty: is a variable not set?")
	case args[1] == undosource.Live && !o.isSource(args[0]):
		swapped := *o
		swapped.Key = notation.ParseKey(args[0])
		return output.WithHint(fmt.Errorf("%s is not a snapshot or an archive", notation.KeyWord(swapped.Key)),
			"give the source before the key: %s", swapped.command(undosource.Live, o.Revision))
	}
	o.Source = args[0]
	o.Key = notation.ParseKey(args[1])
	return nil
}

// Validate reports invalid and conflicting flags.
func (o *UndoOptions) Validate() error {
	_, moment, isArchive := o.Archives.Named(o.Source)
	switch {
	case o.Revision < 0 || o.DeletedUntil < 0 || o.Overwrite.PlannedAt < 0:
		return errors.New("--revision, --deleted-until and --planned-at must not be negative")
	case o.DeletedUntil > 0 && o.Revision == 0 && (!isArchive || moment == ""):
		return errors.New("--deleted-until needs the state before the deletion: --revision, or URL@MOMENT")
	case o.DeletedUntil > 0 && o.DeletedUntil <= o.Revision:
		return errors.New("--deleted-until must be above --revision")
	case o.Overwrite.PlannedAt > 0 && !o.Overwrite.Force:
		return errors.New("--planned-at needs --force")
	case isArchive && moment != "" && o.Revision > 0:
		return fmt.Errorf("@%s and --revision both select a state: use only one of them", moment)
	case strings.HasPrefix(o.Source, undosource.Live+"@") && !o.isSource(o.Source):
		revision, _ := strconv.ParseInt(strings.TrimPrefix(moment, "rev:"), 10, 64)
		return output.WithHint(errors.New("live has no @MOMENT, because etcd records no times"),
			"use --revision, or let undo find the deletion: %s", o.command(undosource.Live, revision))
	}
	return nil
}

// Run creates a plan, and carries it out if --yes is given.
func (o *UndoOptions) Run(ctx context.Context) error {
	err := o.Check()
	if err == nil {
		err = o.undo(ctx)
	}
	if !errors.Is(err, keyundo.ErrKubernetes) {
		return err
	}

	objects := o.Key
	if o.Prefix {
		objects = "namespaces/NAME"
	}
	return output.WithHint(err, "select only the keys of other programs, and restore objects through the API server: %s", hint.Plugin("undo", o.Source, objects))
}

func (o *UndoOptions) undo(ctx context.Context) error {
	cfg, err := o.conn.Config(ctx, o.streams)
	if err != nil {
		return err
	}
	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		return err
	}
	defer client.Close()
	cluster, err := client.KV(ctx)
	if err != nil {
		return err
	}

	progress := o.Reporter(o.streams)
	defer progress.Finish()
	from, err := undoSearch{o, cluster, progress}.find(ctx)
	if err != nil {
		return err
	}
	defer from.Close()

	plan, err := keyundo.NewPlan(ctx, cluster, from.State, o.Overwrite, progress)
	if err != nil {
		return err
	}
	if !o.Yes {
		return newUndoReport(o, cluster.Endpoint(), from, plan).Print(o.streams.Out, o.Format)
	}

	err = plan.Apply(ctx)
	report := newUndoReport(o, cluster.Endpoint(), from, plan)
	printErr := printDone(o.Options, o.streams, fmt.Sprintf("undo has restored %s", output.Count(report.Restored, "key")), report)
	return cmp.Or(report.failure(err), printErr)
}

// command returns the user's command without --yes, for a source and one of its revisions; 0: none.
func (o *UndoOptions) command(source string, revision int64) hint.Command {
	return o.commandUntil(source, revision, 0)
}

// commandUntil is like command, for the keys that were deleted up to the revision until; 0: for the whole state.
func (o *UndoOptions) commandUntil(source string, revision, until int64) hint.Command {
	if source != stdin {
		source = hint.Path(source)
	}
	c := hint.SnapshotX("undo").Shell(source).Shell(notation.KeyArgument(o.Key)).When(o.Prefix, "prefix")
	if revision > 0 {
		c = c.Flag("revision", strconv.FormatInt(revision, 10))
	}
	if until > 0 {
		c = c.Flag("deleted-until", strconv.FormatInt(until, 10))
	}
	return c.When(o.Overwrite.Force, "force").When(o.OtherCluster, "allow-other-cluster").Via(o.typedFlags)
}

// typedConnection returns the connection flags that are set in fs, without secrets.
func typedConnection(fs *pflag.FlagSet) string {
	names := pflag.NewFlagSet("", pflag.ContinueOnError)
	names.SortFlags = false
	new(Connection).AddFlags(names)

	var typed hint.Command
	names.VisitAll(func(name *pflag.Flag) {
		f := fs.Lookup(name.Name)
		value := f.Value.String()
		list, isList := f.Value.(pflag.SliceValue)
		switch {
		case !f.Changed, f.Name == "password", f.Name == "auth-jwt-token", strings.Contains(value, "-----BEGIN "):
		case isList:
			typed = typed.List(f.Name, list.GetSlice())
		case f.Name == "user" && !fs.Changed("password"):
			user, _, _ := strings.Cut(value, ":")
			typed = typed.Flag(f.Name, user)
		case f.NoOptDefVal != "":
			typed = typed.Flag(f.Name+"=", value)
		default:
			typed = typed.Flag(f.Name, value)
		}
	})
	return typed.Words()
}
