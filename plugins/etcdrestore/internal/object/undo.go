package object

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

var (
	// ErrUndone is returned if some of the objects could not be restored.
	ErrUndone = errors.New("not all objects can be restored")
	// errNothing is returned if the snapshot has no objects that match the selection.
	errNothing = reason.With(errors.New("the snapshot has no such object"), reason.NoSuchObject)
)

// SaveFunc saves the history of the live etcd to a file, and returns its path.
type SaveFunc func(ctx context.Context, nodes cli.ClusterOptions) (file string, err error)

// NewCmdUndo returns the command "undo".
func NewCmdUndo(streams cli.Streams, opts *cli.Options, save SaveFunc) *cobra.Command {
	o := &UndoOptions{
		save:           save,
		ObjectsOptions: ObjectsOptions{Options: opts, streams: streams, checksHash: true, writes: true},
		Nodes:          nodeOptions(opts, streams),
	}
	cmd := &cobra.Command{
		Use:   "undo [SNAPSHOT|live] [RESOURCE[/NAME]...]",
		Short: "Restore deleted objects, from a snapshot or etcd's history",
		Long: `undo writes objects to the running cluster through its API server. It does not
restore etcd itself, and deletes nothing. Without SNAPSHOT, or with only
@MOMENT, it uses the archive that is installed in the cluster.

"live" works without a backup, because etcd keeps deleted objects for five to
ten minutes. undo saves this history in your cache directory for up to a day,
and finds the state before the deletion or the last change. It also searches the
history of a snapshot in which the objects are missing. For earlier deletions,
use an older snapshot, or a point in time of an archive (URL@MOMENT). To decrypt
Secrets, undo reads the keys from the control-plane nodes, and stores no copy.
It refuses a snapshot that is damaged, or is from another cluster.

namespaces/NAME selects a namespace and everything in it. RESOURCE is any name
that kubectl accepts; "all" means workloads and Services. Without -n, RESOURCE
covers all namespaces, and NAME must be unique, or written as
RESOURCE/NAMESPACE/NAME. undo also restores the objects that a deleted object
owned, the objects of a deleted CRD, and missing dependencies, such as PVCs,
Secrets and the namespace.

Without --yes, undo does a server-side dry run and prints a plan. With --yes, it
binds PVCs to their old volumes before any workload starts, and reads all
restored objects back. It skips finished jobs, and objects that a controller
recreates, such as a Deployment's pods. The status is not restored by default.
If a finalizer, webhook or quota blocks the restore, undo prints the commands
that unblock it, and their risks.

Exit code 0 means that the selected objects are as they were, except for the
differences shown. It is 4, even in a dry run, if an object cannot be restored
or read, or if a PVC's old volume exists but is not bound to it. With --yes, it
is also 4 if nothing was restored although existing objects differ, or although
the last change may be the mistake. Without --revision or @MOMENT, it is 4 if
there is nothing to restore although the history has deleted objects that are
still missing, or because an archive has no deletion. With an archive, it is
also 4 if any part of it, or etcd's history after it, has another deletion of
selected objects that stay missing. undo lists these deletions.`,
		Example: `  # A namespace was just deleted, and there is no backup
  kubectl etcd-restore undo live namespaces/shop

  # The same from a snapshot: first only show the objects, then restore them
  kubectl etcd-restore undo snapshot.db namespaces/shop
  kubectl etcd-restore undo snapshot.db namespaces/shop --yes

  # One object, and all Secrets with a label
  kubectl etcd-restore undo snapshot.db configmaps/settings -n shop --yes
  kubectl etcd-restore undo snapshot.db secrets -n shop -l app=web --yes

  # Restore an earlier version of a Deployment
  kubectl etcd-restore undo snapshot.db deploy/web -n shop --force --yes
  kubectl etcd-restore undo live deploy/web -n shop    # before its last change

  # Revert one change, such as a new image, and keep later changes
  kubectl etcd-restore undo live deploy/web -n shop --change 48211`,
		Annotations: map[string]string{cli.AnnotationCluster: "", archivecmd.History: ""},
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil // Validate has the hint, which needs the stored hosts
			}
			o.Snapshot = args[0]
			o.typedSource = cmp.Or(o.typedSource, args[0])
			o.Chosen = args[1:]
			return o.checkNotPlain()
		},
		ValidArgsFunction: o.completeArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.useInstalled(cmd, args); err != nil {
				return err
			}
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(cmd.RegisterFlagCompletionFunc("namespace", o.completeNamespaces))
	return cmd
}

func (o *UndoOptions) completeArgs(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) == 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return o.completeChoice(args[0])(cmd, args, begun)
}

// UndoOptions are the flags of undo.
type UndoOptions struct {
	ObjectsOptions
	Chosen        []string // RESOURCE or RESOURCE/NAME
	Selector      string
	AllNamespaces bool
	Change        int64 // revision of the only change to revert; 0: restore whole objects
	Force         bool
	Status        bool // restore the status of custom resources
	OtherCluster  bool // copy the objects of another cluster, or of an unknown one
	AllowDataLoss bool // restore objects although fields or the data of a deletion in progress may be lost
	Yes           bool
	Nodes         cli.ClusterOptions // how to connect to the nodes, for etcd's history and the encryption keys

	save     SaveFunc
	selector labels.Selector
	live     bool          // the snapshot was saved by this command
	moment   *undo.Moment  // the state that was found; nil if the user chose the revision
	changes  []undo.Change // the last changes, if no object is missing
	earlier  []undo.Change // the changes that the state to restore from already contains
	offered  int64         // the revision before a deletion that a warning names; 0: none
	warnings []string

	typedSource string // the first argument, before a temporary snapshot has replaced it

	repairCommand string // reverts the last change, which only returned an object to an earlier state; "": there is no such change
	repairInDoubt bool   // another client than undo has made that change
	doubt         error  // why a result without failed objects is not a success; nil: it is one

	scanned   bool     // the history was searched for encrypted objects
	moreHosts []string // that a suggested command adds to --ssh
}

// AddFlags adds the flags to fs.
func (o *UndoOptions) AddFlags(fs *pflag.FlagSet) {
	o.ObjectsOptions.AddFlags(fs)
	fs.Lookup(cli.ProviderConfigFlag).Usage = "`FILE` with the kube-apiserver's encryption keys (default: read from the control-plane nodes if needed)"
	o.Nodes.AddFlags(fs)
	fs.StringVarP(o.Namespace, "namespace", "n", "", "only objects in `NAMESPACE`; without a RESOURCE, all objects in it")
	fs.BoolVarP(&o.AllNamespaces, "all-namespaces", "A", false, "objects in all namespaces (the default)")
	fs.StringVarP(&o.Selector, "selector", "l", "", "only objects with these `LABELS`, as in kubectl")
	fs.Int64Var(&o.Change, "change", 0, "revert only the change at `REVISION`, and keep later changes")
	fs.BoolVar(&o.Force, "force", false, "replace existing objects that differ")
	fs.BoolVar(&o.Status, "restore-status", false, "also restore the status of custom resources")
	fs.BoolVar(&o.OtherCluster, "allow-other-cluster", false, "copy the objects even if the snapshot is from another cluster")
	fs.BoolVar(&o.AllowDataLoss, "allow-data-loss", false, "also restore objects that lose fields of a newer Kubernetes, and controllers whose resources cannot be listed")
	fs.BoolVarP(&o.Yes, "yes", "y", false, "restore the objects instead of only showing them")
}

// Validate reports invalid and conflicting flags.
func (o *UndoOptions) Validate() (err error) {
	if o.selector, err = labels.Parse(o.Selector); err != nil {
		return fmt.Errorf("--selector: %w", err)
	}
	if err := o.checkSource(); err != nil {
		return err
	}

	for _, arg := range o.Chosen { // before "live" saves a file
		_, name, named := strings.Cut(arg, "/")
		lacksName := named && (name == "" || strings.HasSuffix(name, "/"))
		if arg == "" || lacksName && !strings.HasPrefix(arg, "/") {
			err := fmt.Errorf("RESOURCE or RESOURCE/NAME expected, got %q", arg)
			if arg == "" || isKnownResource(arg) {
				return err
			}
			return suggestKeyUndo(err, o.typedSource, choice{plain: true, key: arg})
		}
	}

	if len(o.Chosen) == 0 && o.namespace() == "" && o.selector.Empty() {
		namespace := *o
		namespace.Chosen = []string{"namespaces/NAME"}
		return output.WithHint(errors.New("name the objects to restore"), "for a namespace and everything in it: %s", namespace.command(o.Revision))
	}

	changeAndRevision := o.Change > 0 && o.Revision > 0
	if o.Change < 0 || changeAndRevision {
		return errors.New("--change must be the revision of a change, and cannot be combined with --revision")
	}
	if o.Change > 0 && o.Status {
		return errors.New("--change does not revert the status, and cannot be combined with --restore-status")
	}

	nodesErr := o.Nodes.Validate() // it also makes the commands in hints use the flags for the nodes
	if err := checkNamespaces(o.AllNamespaces, o.namespace()); err != nil {
		return err
	}
	if nodesErr != nil {
		return nodesErr
	}
	return o.ObjectsOptions.Validate()
}

// Run creates a plan, and carries it out if --yes is given.
func (o *UndoOptions) Run(ctx context.Context) error {
	if o.keysFromNodes() {
		o.keys = &keyring{nodes: &o.Nodes, demand: isCRD}
	}
	if len(o.Nodes.SSH) > 0 { // the history and the keys need one login
		defer cli.KeepLogins(ctx, &o.Nodes)()
	}

	if err := o.saveLive(ctx); err != nil {
		return err
	}

	return o.readSnapshot(ctx, func(f *snapshot.File, opts kubeobject.Options) error {
		from, plan, err := o.choose(ctx, f, opts)
		if err != nil {
			return o.withHistory(err)
		}

		config, err := o.config()
		if err != nil {
			return err
		}
		if err := cli.AwaitServer(ctx, config); err != nil {
			return o.explainForbidden(err)
		}
		return o.undo(ctx, config, from, plan)
	})
}

// planner returns the plan for a cluster.
type planner func(context.Context, *undo.Cluster) (*undo.Plan, error)

// choose returns the state to restore from, and the planner: for whole objects, or for reverting one
// change.
func (o *UndoOptions) choose(ctx context.Context, f *snapshot.File, opts kubeobject.Options) (undo.Snapshot, planner, error) {
	if o.Change == 0 {
		chooses := o.leavesStateToUndo()
		s, want, err := o.findState(ctx, f, opts)
		if chooses && want.Wanted != nil && isNotInHistory(err) {
			found, searchErr := o.searchElsewhere(ctx, opts, s, want, nil)
			return s, nil, cmp.Or(searchErr, found.explainAbsence(err))
		}
		if err == nil {
			err = o.warnOfReplacement(ctx, s, want)
		}
		if err == nil && o.Revision > 0 {
			err = o.warnOfCreated(ctx, s.Index, want)
		}

		find := o.withKeys(func(ctx context.Context, c *undo.Cluster) (*undo.Plan, error) {
			return c.Plan(ctx, s, want, o.Force, o.progressOf("checked on the API server"))
		})
		return s, func(ctx context.Context, c *undo.Cluster) (*undo.Plan, error) {
			plan, err := find(ctx, c)
			if err == nil && chooses {
				err = o.findDoubt(ctx, c, opts, s, want, plan)
			}
			if err != nil {
				return nil, err
			}
			return plan, o.findEarlier(ctx, s, want, plan)
		}, err
	}

	s, want, err := o.stateAt(ctx, f, opts, 0)
	if err != nil {
		return s, nil, err
	}

	changes, err := s.Changes(ctx, want)
	if err != nil {
		return s, nil, err
	}
	n := slices.IndexFunc(changes, func(c undo.Change) bool { return c.Revision == o.Change })
	if n < 0 {
		return s, nil, o.errNoChange(changes)
	}

	before, _, _ := o.stateAt(ctx, f, opts, o.Change-1) // if it was compacted, missing objects are not restored
	if before.Index == nil {
		before = s
	}
	return s, o.withKeys(func(ctx context.Context, c *undo.Cluster) (*undo.Plan, error) {
		return c.PlanChange(ctx, before, changes[n], o.Force)
	}), nil
}

// errNoChange returns the error for a --change that is not in the history. The hint lists the last changes.
func (o *UndoOptions) errNoChange(changes []undo.Change) error {
	err := fmt.Errorf("revision %d did not change the selected objects, or is no longer in the history", o.Change)
	if len(changes) == 0 {
		return output.WithHint(err, "for an archive, write the revision after the URL: URL@rev:%d", o.Change)
	}
	last := *o
	last.Change = changes[0].Revision
	var list output.Page
	printChangeList(&list, changeFacts(changes))
	return output.WithHint(err, "the last changes are\n%sto revert the first one in this list: %s", list.String(), last.command(0))
}

func (o *UndoOptions) config() (*rest.Config, error) {
	cluster := &cli.ClusterOptions{Options: o.Options, Streams: o.streams}
	config, err := cluster.RESTConfig()
	if err != nil {
		return nil, output.WithHint(fmt.Errorf("undo needs an API server: %w", err), "give --kubeconfig")
	}
	return cli.ForManyRequests(config), nil
}

func (o *UndoOptions) undo(ctx context.Context, config *rest.Config, s undo.Snapshot, find planner) error {
	clients, err := cli.NewLive(config)
	if err != nil {
		return err
	}
	cluster := undo.NewCluster(clients.Discovery, clients.Dynamic)
	cluster.RestoreStatus = o.Status
	cluster.AllowOtherCluster = o.OtherCluster
	cluster.AllowDataLoss = o.AllowDataLoss
	cluster.KubectlFlags = o.Connection()
	cluster.HelmFlags = o.helmFlags()

	plan, err := find(ctx, cluster)
	if errors.Is(err, undo.ErrOtherCluster) || errors.Is(err, undosource.ErrUnknownCluster) {
		return o.explainOrigin(config.Host, err)
	}
	if err != nil {
		return o.explainForbidden(explainRequest(config.Host, err))
	}

	report, err := newUndoReport(o, config.Host, s.Index)
	if err != nil {
		return err
	}
	if len(plan.Items) == 0 {
		return o.withHistory(o.nothing())
	}

	if o.Format == cli.Text && o.Change == 0 {
		report.readDifferences(ctx, clients.Dynamic, plan)
	}

	if !o.Yes {
		report.setPlan(plan)
		if err := o.Print(o.streams.Out, report); err != nil {
			return err
		}
		return report.failure(nil)
	}

	// A repeated write would take its first attempt for the change of another user.
	err = explainRequest(config.Host, plan.Apply(transport.WithOutageLimit(ctx, 0), o.progressOf("restored")))
	report.setPlan(plan)
	if err != nil {
		report.Error = err.Error()
	}

	if printErr := o.PrintDone(o.streams, "objects were restored", report); printErr != nil {
		return printErr
	}
	return report.failure(err)
}

// explainOrigin adds the server and the ways forward to the refusal of a snapshot that may be from another cluster.
func (o *UndoOptions) explainOrigin(server string, err error) error {
	anyway := *o
	anyway.OtherCluster = true
	return output.WithHint(reason.With(fmt.Errorf("%s: %w", server, err), reason.OtherCluster),
		"select the snapshot's cluster with --context or --kubeconfig; to copy the objects to this cluster anyway, preview that: %s", anyway.command(o.Revision))
}

// helmFlags returns the flags with which helm connects to the same cluster.
func (o *UndoOptions) helmFlags() (flags string) {
	all := [][2]string{
		{"kubeconfig", *o.KubeConfig},
		{"kube-context", *o.Context},
		{"kube-apiserver", *o.APIServer},
		{"kube-tls-server-name", *o.TLSServerName},
		{"kube-ca-file", *o.CAFile},
		{"kube-as-user", *o.Impersonate},
	}
	for _, group := range *o.ImpersonateGroup {
		all = append(all, [2]string{"kube-as-group", group})
	}

	for _, f := range all {
		if f[1] != "" {
			flags += " --" + f[0] + " " + output.Quote(f[1])
		}
	}

	if *o.Insecure {
		flags += " --kube-insecure-skip-tls-verify"
	}
	if *o.BearerToken != "" {
		flags += ` --kube-token "$TOKEN"`
	}
	return flags
}

// explainRequest adds the server and the reason to errors of requests that got no answer. It leaves other
// errors unchanged.
func explainRequest(server string, err error) error {
	if asked := (*url.Error)(nil); errors.As(err, &asked) {
		return cli.PlainError(server, err)
	}
	return err
}

// progressOf returns a function that prints the progress to stderr every two seconds.
func (o *UndoOptions) progressOf(what string) func(done, total int) {
	last := time.Now()
	return func(done, total int) {
		if o.Progress != output.ProgressNone && time.Since(last) > 2*time.Second {
			last = time.Now()
			fmt.Fprintf(o.streams.ErrOut, "%s: %d of %s\n", what, done, output.Count(total, "object"))
		}
	}
}

func (o *UndoOptions) nothing() error {
	return output.WithHint(errNothing, "list the resources: %s", hint.Plugin("ls", o.Snapshot))
}
