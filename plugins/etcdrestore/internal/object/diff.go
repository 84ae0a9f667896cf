package object

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	kubeschema "k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdDiff returns the command "diff".
func NewCmdDiff(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &DiffOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:   "diff SNAPSHOT [OTHER] [RESOURCE[/NAME]...]",
		Short: "List objects that a restore brings back, removes or changes",
		Long: `Counts and lists the objects that a restore would bring back (+), remove (-) and
change (~). If more than 40 differ, only a few per resource are listed; -o name
lists all. -o diff shows the fields: - is the current value, + the restored one.

Events, leases, node heartbeats and timestamps in endpoints change constantly.
Without --all, they are only counted, and --live fetches events and leases only
if you name them. --spec also hides the status, and whatever controllers set or
create, such as endpoints and the pods of Deployments. Encrypted values are
compared as stored, unless you give --encryption-provider-config.

Nothing is changed. The exit code is 0 even if there are differences. It is 1 if
the API server refuses to list a selected resource, 2 if neither side has the
resource or the namespace, and 5 if the SHA-256 of a snapshot is wrong.`,
		Example: `  # What would a restore bring back, remove and change now?
  kubectl etcd-restore diff snapshot.db --live

  # Which fields have users changed since the snapshot?
  kubectl etcd-restore diff snapshot.db --live --spec -o diff

  # Compare the Deployments of a namespace in two snapshots
  kubectl etcd-restore diff monday.db tuesday.db deployments -n shop -o diff

  # On a control-plane node whose API server is down
  sudo kubectl etcd-restore diff snapshot.db --endpoints https://127.0.0.1:2379

  # In a script
  kubectl etcd-restore diff monday.db tuesday.db -o name`,
		Annotations:       map[string]string{cli.AnnotationCluster: ""},
		Args:              func(cmd *cobra.Command, args []string) error { return usageOf(cmd, o.parseArgs(args)) },
		ValidArgsFunction: o.completeArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(
		cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(diffForms(), cobra.ShellCompDirectiveNoFileComp)),
		cmd.RegisterFlagCompletionFunc("namespace", o.objects().completeNamespaces),
	)
	return cmd
}

// usageOf returns err as a usage error, or nil.
func usageOf(cmd *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	return command.UsageError(cmd, err)
}

// DiffOptions are the flags of diff.
type DiffOptions struct {
	*cli.Options
	EtcdOptions
	Snapshot  string
	Other     string // "": the live cluster
	Resources []string

	Live          bool
	Form          string // value of -o, which allows more formats here than in other commands
	All           bool
	AllNamespaces bool
	Spec          bool
	Config        string
	Prefix        string
	ShowSecrets   bool

	chosen  []choice // what Resources select
	keys    *keyring
	streams cli.Streams
}

// Values of -o that other commands do not have.
const (
	formDiff = "diff"
	formName = "name"
)

func diffForms() []string {
	return []string{formDiff, string(cli.JSON), formName, string(cli.YAML)}
}

// AddFlags adds the flags to fs. The command's own --output replaces the global one.
func (o *DiffOptions) AddFlags(fs *pflag.FlagSet) {
	fs.VarP(cli.FormFlag{Form: &o.Form, Format: &o.Format}, "output", "o", "`FORMAT`: diff, json, name or yaml (default: counts and names)")
	fs.StringVarP(o.Namespace, "namespace", "n", "", "only objects in `NAMESPACE`")
	fs.BoolVarP(&o.AllNamespaces, "all-namespaces", "A", false, "objects in all namespaces (the default)")
	fs.BoolVar(&o.Live, "live", false, "compare with the live cluster, through its API server")
	o.EtcdOptions.AddFlags(fs)
	fs.BoolVar(&o.Spec, "spec", false, "only fields that users set, not those that the cluster sets")
	fs.BoolVar(&o.All, "all", false, "also list objects that change all the time")
	fs.StringVar(&o.Config, cli.ProviderConfigFlag, "", providerConfigUsage)
	fs.StringVar(&o.Prefix, "etcd-prefix", "", "`PREFIX` of all keys, as in the API server's --etcd-prefix (default: detected)")
	fs.BoolVar(&o.ShowSecrets, "show-secrets", false, "show the data of Secrets")
}

// completeArgs completes the snapshots, and then resources.
func (o *DiffOptions) completeArgs(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	comparesLive := o.Live || len(o.Endpoints) > 0
	needsSecondSnapshot := len(args) == 1 && !comparesLive
	if len(args) == 0 || needsSecondSnapshot {
		return nil, cobra.ShellCompDirectiveDefault
	}
	return o.objects().completeResources(args[0])(cmd, args, begun)
}

func (o *DiffOptions) objects() *ObjectsOptions {
	return &ObjectsOptions{Options: o.Options, Prefix: o.Prefix}
}

// parseArgs parses the arguments. The second one is a snapshot unless --live or --endpoints is given.
func (o *DiffOptions) parseArgs(args []string) error {
	switch {
	case len(args) == 0:
		return errors.New("SNAPSHOT is missing")
	case o.Live || len(o.Endpoints) > 0:
		o.Snapshot = args[0]
		o.Resources = args[1:]
	case len(args) == 1:
		return output.WithHint(errors.New("nothing to compare the snapshot with"), "give another snapshot, --live, or --endpoints")
	default:
		o.Snapshot = args[0]
		o.Other = args[1]
		o.Resources = args[2:]
	}
	return nil
}

// Validate reports invalid and conflicting flags.
func (o *DiffOptions) Validate() error {
	if err := checkNamespaces(o.AllNamespaces, *o.Namespace); err != nil {
		return err
	}
	if why := rest.IsValidPathSegmentName(*o.Namespace); len(why) > 0 {
		return fmt.Errorf("--namespace %q %s", *o.Namespace, why[0])
	}
	if o.Spec && o.All {
		return errors.New("--spec and --all exclude each other")
	}
	if o.Live && len(o.Endpoints) > 0 {
		return errors.New("--live and --endpoints exclude each other")
	}
	if o.Form != "" && !slices.Contains(diffForms(), o.Form) {
		return fmt.Errorf("--output must be one of %s, not %q", strings.Join(diffForms(), ", "), o.Form)
	}
	return nil
}

// Run compares the snapshot and prints the differences.
func (o *DiffOptions) Run(ctx context.Context) error {
	d := newDiffReport(o)
	if err := o.compare(ctx, d); err != nil {
		return err
	}
	if err := d.print(o); err != nil || !d.incomplete {
		return err
	}
	return output.WithHint(fmt.Errorf("the comparison is incomplete: %w", kubediff.ErrUnlisted),
		"name only the resources that were compared, or repeat the command as a user who may list all of them")
}

// compare adds all differences to the report.
func (o *DiffOptions) compare(ctx context.Context, d *diffReport) (err error) {
	if o.keys, err = newKeyring(o.Config, o.Options, o.streams); err != nil {
		return err
	}

	snapshot, err := o.open(ctx, o.Snapshot)
	if err != nil {
		return err
	}
	defer snapshot.close()

	switch {
	case o.Live:
		err = o.compareLive(ctx, snapshot, d)
	case len(o.Endpoints) > 0:
		err = o.compareEtcd(ctx, snapshot, d)
	default:
		err = o.compareOther(ctx, snapshot, d)
	}

	if advice := o.keys.howToDecrypt(snapshot.index, d.encrypted); advice != "" && o.Form == formDiff {
		fmt.Fprintf(o.streams.ErrOut, "hint: %s\n", output.Clean(advice))
	}
	d.noteMissing()
	if len(d.Changes) == 0 && isPlain(snapshot.file) && !o.choosesPlain() {
		d.Skipped = append(d.Skipped, "keys: "+plainEtcd(o.Snapshot)+"; to list the keys that differ, name them or their first element")
	}

	if err != nil {
		return err
	}
	return snapshot.file.Unchanged()
}

func (o *DiffOptions) compareOther(ctx context.Context, snapshot *indexed, d *diffReport) error {
	other, err := o.open(ctx, o.Other)
	if err != nil {
		return err
	}
	defer other.close()

	if err := o.choose(d, nil, snapshot, other); err != nil {
		return err
	}

	if err := kubediff.Compare(ctx, snapshot.index, other.index, o.etcdOptions(), d.add); err != nil {
		return snapshot.file.Explain(err)
	}
	if err := other.file.Unchanged(); err != nil {
		return err
	}
	return o.checkNamespace(snapshot, d, func(namespace string) (bool, error) { return other.has(namespace), nil })
}

// checkNamespace returns an error if neither side has the namespace of -n, because the result would read as "no
// difference". It follows the comparison. otherHas is only called if that has not shown the answer.
func (o *DiffOptions) checkNamespace(snapshot *indexed, d *diffReport, otherHas func(namespace string) (bool, error)) error {
	namespace := *o.Namespace
	if len(d.Changes)+d.tally.Total().Noise > 0 || snapshot.has(namespace) {
		return nil
	}

	found, err := otherHas(namespace)
	if found {
		return nil
	}
	list := hint.Plugin("ls", o.Snapshot, "namespaces")
	if err != nil {
		return output.WithHint(fmt.Errorf("namespace %q is not in %s, and it is unknown whether the cluster has it: %w", namespace, o.Snapshot, err),
			"list the namespaces in the snapshot: %s", list)
	}
	return exitcode.Usage(output.WithHint(fmt.Errorf("namespace %q %w on either side", namespace, kubeobject.ErrNotFound), "list the namespaces in the snapshot: %s", list))
}

func (o *DiffOptions) options() kubediff.Options {
	options := kubediff.Options{Namespace: *o.Namespace, Fields: o.Form == formDiff, Noise: o.All, Secret: o.ShowSecrets, Spec: o.Spec}
	if len(o.chosen) == 0 {
		return options
	}

	for _, c := range o.chosen {
		options.Resources = append(options.Resources, c.resource)
	}
	options.Wanted = func(p kubeobject.Path) bool {
		return slices.ContainsFunc(o.chosen, func(c choice) bool { return c.is(p) })
	}
	return options
}

// etcdOptions returns the options for comparing with an etcd or a snapshot, which can also contain keys of
// other programs.
func (o *DiffOptions) etcdOptions() kubediff.Options {
	options := o.options()
	options.Foreign = len(o.Resources) == 0 && *o.Namespace == "" || o.choosesPlain()
	return options
}

// choosesPlain reports whether an argument selects keys of other programs.
func (o *DiffOptions) choosesPlain() bool {
	return slices.ContainsFunc(o.chosen, func(c choice) bool { return c.plain })
}

// choose resolves the arguments in the snapshots, for the comparison and for its report. If the other side is a cluster,
// crds returns the names of its CRDs.
func (o *DiffOptions) choose(d *diffReport, crds func() ([]string, error), sides ...*indexed) error {
	known := o.objects().catalog(sides[0].index, sides[0].names)
	known.snapshot = o.Snapshot
	for _, other := range sides[1:] {
		known.indexes = append(known.indexes, other.index)
	}
	known.resources = func(list string) (all []kubeschema.GroupResource, _ error) {
		for name := range strings.SplitSeq(list, ",") {
			r, err := resolveOnEitherSide(strings.TrimSpace(name), crds, sides)
			if err != nil {
				return nil, exitcode.Usage(err)
			}
			all = append(all, r)
		}
		return all, nil
	}

	for _, arg := range o.Resources {
		selected, err := known.selected(arg)
		if err != nil {
			return err
		}
		if o.Live && selected[len(selected)-1].plain { // a resource comes after a key with its name
			return known.refusePlain(arg, selected[0], "only --endpoints or another snapshot can compare it")
		}
		o.chosen = append(o.chosen, selected...)
	}

	d.chosen = o.chosen
	return nil
}

// resolveOnEitherSide returns the resource for a name that at least one side knows. The sides must agree.
func resolveOnEitherSide(name string, crds func() ([]string, error), sides []*indexed) (none kubeschema.GroupResource, missing error) {
	var found []kubeschema.GroupResource
	for _, side := range sides {
		r, err := resolve(side.names, name)
		switch {
		case isAmbiguous(err):
			return none, err
		case err != nil:
			missing = err
		case !slices.Contains(found, r):
			found = append(found, r)
		}
	}

	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return none, fmt.Errorf("%w: %q is one of %s, %s", kubeobject.ErrResource, name, found[0], found[1])
	case crds == nil || strings.HasPrefix(name, "/"):
		return none, missing
	}
	return definedLater(crds, name, missing)
}

// definedLater returns the resource of the only live CRD that has this plural, with or without a group. missing is the error
// of the snapshot.
func definedLater(crds func() ([]string, error), name string, missing error) (kubeschema.GroupResource, error) {
	names, err := crds()
	if err != nil {
		return kubeschema.GroupResource{}, fmt.Errorf("%w in the snapshot; it is unknown whether the cluster has it: %s", missing, err.Error())
	}
	names = slices.DeleteFunc(names, func(crd string) bool { return !strings.HasPrefix(crd+".", name+".") })
	switch len(names) {
	case 0:
		return kubeschema.GroupResource{}, missing
	case 1:
		return kubeschema.ParseGroupResource(names[0]), nil
	}
	return kubeschema.GroupResource{}, fmt.Errorf("%w: %q is one of %s", kubeobject.ErrResource, name, strings.Join(names, ", "))
}

// indexed is a snapshot with an index of its objects.
type indexed struct {
	file  *snapshot.File
	index *kubeobject.Index
	names *kubeobject.Names
}

func (i *indexed) close() { i.file.Close() }

// has reports whether the snapshot contains the namespace or an object in it. It returns true for "".
func (i *indexed) has(namespace string) bool {
	if namespace == "" {
		return true
	}
	for e := range i.index.All() {
		if isPartOfNamespace(e.Path, namespace) {
			return true
		}
	}
	return false
}

// open opens a snapshot and reads its keys.
func (o *DiffOptions) open(ctx context.Context, path string) (_ *indexed, err error) {
	f, err := snapshot.OpenContext(ctx, path)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = f.Explain(err)
			f.Close()
		}
	}()

	if err := checkValues(ctx, f, soundness.Read, o.streams.ErrOut); err != nil {
		return nil, err
	}

	reporter := &cli.SlowProgress{Reporter: o.Reporter(o.streams)}
	defer reporter.Finish()
	index, names, err := kubeobject.IndexOf(ctx, f, kubeobject.Options{Prefix: o.Prefix, Decrypter: o.keys.decrypters(ctx), Progress: reporter})
	return &indexed{f, index, names}, err
}
