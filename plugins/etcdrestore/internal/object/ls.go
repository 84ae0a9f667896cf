package object

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdLs returns the command "ls".
func NewCmdLs(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &LsOptions{ObjectsOptions: ObjectsOptions{Options: opts, streams: streams}}
	cmd := &cobra.Command{
		Use:   "ls SNAPSHOT [RESOURCE[,RESOURCE][/NAME] | KEY]",
		Short: "List the objects in a snapshot, and their sizes",
		Long: `No API server is needed. Without RESOURCE, the list has totals for each
resource, also for the old versions and deletions that are still in the
database. RESOURCE is any name that kubectl accepts, including custom resources
whose CRDs are in the snapshot. AGE is relative to now, not to the snapshot.

For an encrypted value, the list shows the provider and the key name. For a
value that is damaged or not an object, it shows the error.`,
		Example: `  # Number and size of the objects of each resource
  kubectl etcd-restore ls snapshot.db

  # Pods of a namespace, and pods and services with a label
  kubectl etcd-restore ls snapshot.db pods -n shop
  kubectl etcd-restore ls snapshot.db po,svc -l app=web

  # Deployments at an older revision
  kubectl etcd-restore ls snapshot.db deploy --revision 1234567`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return command.UsageError(cmd, errors.New("SNAPSHOT is missing"))
			case len(args) > 2:
				return command.UsageError(cmd, fmt.Errorf("SNAPSHOT and RESOURCE expected, got %d arguments", len(args)))
			}
			return nil
		},
		ValidArgsFunction: o.completeArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Snapshot = args[0]
			o.Resources = strings.Join(args[1:], "")
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	command.Must(o.registerCompletion(cmd))
	return cmd
}

// LsOptions are the flags of ls.
type LsOptions struct {
	ObjectsOptions
	Resources     string // "": count the objects of all resources
	AllNamespaces bool
	Selector      string
	SortBy        string

	selector labels.Selector
}

// AddFlags adds the flags to fs.
func (o *LsOptions) AddFlags(fs *pflag.FlagSet) {
	o.ObjectsOptions.AddFlags(fs)
	fs.StringVarP(o.Namespace, "namespace", "n", "", "only objects in `NAMESPACE`")
	fs.BoolVarP(&o.AllNamespaces, "all-namespaces", "A", false, "objects in all namespaces (the default)")
	fs.StringVarP(&o.Selector, "selector", "l", "", "only objects with these `LABELS`, as in kubectl")
	fs.StringVar(&o.SortBy, "sort-by", "", "`ORDER`: name, size, age (objects), or count (resources)")
	fs.VarP(cli.FormFlag{Form: &o.Form, Format: &o.Format}, "output", "o", "`FORMAT`: json, yaml, name or wide (default: a table)")
}

func lsForms() []string { return []string{string(cli.JSON), string(cli.YAML), "name", wide} }

func (o *LsOptions) registerCompletion(cmd *cobra.Command) error {
	return errors.Join(
		cmd.RegisterFlagCompletionFunc("namespace", o.completeNamespaces),
		cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(lsForms(), cobra.ShellCompDirectiveNoFileComp)),
		cmd.RegisterFlagCompletionFunc("sort-by", cobra.FixedCompletions([]string{"name", "size", "age", "count"}, cobra.ShellCompDirectiveNoFileComp)),
	)
}

func (o *LsOptions) completeArgs(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	switch len(args) {
	case 0:
		return nil, cobra.ShellCompDirectiveDefault
	case 1:
		return cli.CompleteList(o.completeResources(args[0]))(cmd, args, begun)
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// orders returns the allowed values of --sort-by.
func (o *LsOptions) orders() []string {
	if o.Resources == "" {
		return []string{"size", "name", "count"}
	}
	return []string{"name", "size", "age"}
}

// Validate reports invalid and conflicting flags, and sets defaults.
func (o *LsOptions) Validate() (err error) {
	if o.SortBy == "" {
		o.SortBy = o.orders()[0]
	}
	if o.selector, err = labels.Parse(o.Selector); err != nil {
		return fmt.Errorf("--selector: %w", err)
	}

	filters := o.Selector != "" || o.namespace() != "" || o.AllNamespaces
	switch {
	case o.Form != "" && !slices.Contains(lsForms(), o.Form):
		return fmt.Errorf("--output must be one of %s, not %q", strings.Join(lsForms(), ", "), o.Form)
	case !slices.Contains(o.orders(), o.SortBy):
		return fmt.Errorf("--sort-by must be one of %s here, not %q", strings.Join(o.orders(), ", "), o.SortBy)
	case o.Resources == "" && filters:
		return errors.New("-n, -A and -l need a RESOURCE")
	}

	if err := checkNamespaces(o.AllNamespaces, o.namespace()); err != nil {
		return err
	}
	return o.ObjectsOptions.Validate()
}

// Run prints the list.
func (o *LsOptions) Run(ctx context.Context) error {
	return o.readSnapshot(ctx, func(f *snapshot.File, opts kubeobject.Options) error {
		if o.Resources == "" {
			return o.count(ctx, f, opts)
		}

		ix, names, err := kubeobject.IndexOf(ctx, f, opts)
		if err != nil {
			return err
		}

		known := o.catalog(ix, names)
		choices, err := known.selected(o.Resources)
		if err != nil {
			return err
		}
		if choices[0].isOne() && len(entriesOf(choices)) == 0 {
			return known.errNotFound(choices[0])
		}

		list, err := o.list(ctx, ix, choices)
		if err != nil {
			return err
		}
		list.sort(o.SortBy)
		o.printNotes(f, list)
		if err := o.printAs(list, func() []string { return list.names(known.qualifier()) }); err != nil || list.Unasked == 0 {
			return err
		}
		return output.WithHint(fmt.Errorf("%s left out, because the labels cannot be read", output.Count(list.Unasked, "value")),
			"to list them, omit -l; for encrypted objects, add --%s", cli.ProviderConfigFlag)
	})
}

// printNotes prints a note to stderr about an empty list.
func (o *LsOptions) printNotes(f *snapshot.File, l *objectList) {
	switch {
	case len(l.Items)+l.Unasked > 0:
	case isPlain(f):
		fmt.Fprintln(o.streams.ErrOut, "nothing found: "+plainEtcd(o.Snapshot))
	default:
		fmt.Fprintln(o.streams.ErrOut, "nothing found")
	}
}

// count prints the number and size of the objects of each resource.
func (o *LsOptions) count(ctx context.Context, f *snapshot.File, opts kubeobject.Options) error {
	view, err := f.Keyspace()
	if err != nil {
		return err
	}

	s, err := kubeobject.Summarize(ctx, view, opts)
	if err == nil {
		err = s.OnePrefix()
	}
	if err != nil {
		return err
	}

	report := newResourceList(o.Snapshot, f.Size(), s)
	report.sort(o.SortBy)
	return o.printAs(report, report.names)
}

// printAs prints a list in the requested format.
func (o *LsOptions) printAs(list cli.Object, names func() []string) error {
	if o.Form == formName {
		_, err := fmt.Fprint(o.streams.Out, lines(names()))
		return err
	}
	return o.Print(o.streams.Out, list)
}

// resourceList is the output of ls SNAPSHOT -o json.
type resourceList struct {
	cli.TypeMeta
	Snapshot          string          `json:"snapshot"`
	Size              int64           `json:"size"` // bytes of the database, including free pages
	EtcdPrefix        string          `json:"etcdPrefix"`
	Revision          int64           `json:"revision"` // revision whose objects are listed
	CurrentRevision   int64           `json:"currentRevision"`
	RaisedFrom        int64           `json:"raisedFrom,omitempty"` // revision of the last change, if the current revision was raised after it; otherwise absent
	CompactedRevision int64           `json:"compactedRevision"`    // older revisions are no longer in the history
	Items             []resourceCount `json:"items"`
	Total             resourceCount   `json:"total"`
}

// resourceCount is the number and size of the objects of a resource.
type resourceCount struct {
	Resource     string `json:"resource,omitempty"`
	Foreign      bool   `json:"foreign,omitempty"` // true for keys of other programs; resource is then the first element of the keys
	Objects      int    `json:"objects"`
	Bytes        int64  `json:"bytes"`
	History      int    `json:"history"` // number of older versions and deletions, and with --revision also newer versions
	HistoryBytes int64  `json:"historyBytes"`
}

func newResourceList(name string, size int64, s *kubeobject.Summary) *resourceList {
	l := &resourceList{
		TypeMeta: cli.Kind("SnapshotResources"), Snapshot: name, Size: size, EtcdPrefix: s.Prefix,
		Revision: s.Revision, CurrentRevision: s.Current, RaisedFrom: s.RaisedFrom, CompactedRevision: s.Compacted,
		Items: []resourceCount{}, Total: newResourceCount(s.Total()),
	}
	for _, u := range s.Usage {
		l.Items = append(l.Items, newResourceCount(u))
	}
	return l
}

func newResourceCount(u kubeobject.Usage) resourceCount {
	return resourceCount{jsonName(u.Resource.String()), u.Foreign, u.Objects, u.Size, u.History, u.HistorySize}
}

// sort sorts by size or number, the largest first, or else by name.
func (l *resourceList) sort(by string) {
	slices.SortStableFunc(l.Items, func(a, b resourceCount) int {
		switch by {
		case "size":
			return cmp.Compare(b.Bytes+b.HistoryBytes, a.Bytes+a.HistoryBytes)
		case "count":
			return cmp.Compare(b.Objects+b.History, a.Objects+a.History)
		}
		return 0 // they come in order of their names
	})
}

func (l *resourceList) names() (names []string) {
	for _, r := range l.Items {
		if !r.Foreign {
			names = append(names, r.Resource)
		}
	}
	return names
}

// resourceWidth is the maximum width of the first column. It leaves space for the numbers, and is enough
// for all built-in resources.
const resourceWidth = 46

func (l *resourceList) Words() string {
	t := output.PageTable{Head: []string{"RESOURCE", "OBJECTS", "SIZE", "HISTORY", "SIZE"}, Right: 1}
	for _, r := range append(slices.Clone(l.Items), l.Total) {
		name := output.Shorten(cmp.Or(notation.EscapedName(r.Resource), "total"), resourceWidth)
		t.Row(name, fmt.Sprint(r.Objects), output.Size(r.Bytes), fmt.Sprint(r.History), output.Size(r.HistoryBytes))
	}
	var p output.Page
	p.Line("revision %d%s", l.Revision, l.history())
	p.Line("database of %s, of which %s are free pages and overhead", output.Size(l.Size), output.Size(l.Size-l.Total.Bytes-l.Total.HistoryBytes))
	if l.EtcdPrefix != kubeobject.DefaultPrefix {
		p.Line("all keys are below %s", l.EtcdPrefix)
	}
	return t.String() + "\n" + p.String()
}

// history returns which other revisions are available.
func (l *resourceList) history() string {
	s := ""
	if l.Revision != l.CurrentRevision {
		s = fmt.Sprintf(" of %d", l.CurrentRevision)
	}
	if l.RaisedFrom > 0 {
		s += fmt.Sprintf(" (raised from %d)", l.RaisedFrom)
	}
	if l.CompactedRevision == l.CurrentRevision {
		return s + ", no older revisions in the history"
	}
	return s + fmt.Sprintf(", history from %d", max(1, l.CompactedRevision))
}

// lines returns each string on its own line, with escapes for unprintable characters.
func lines(s []string) string {
	var b strings.Builder
	for _, line := range s {
		b.WriteString(notation.EscapedName(line) + "\n")
	}
	return b.String()
}

// objectList is the output of ls SNAPSHOT RESOURCE -o json.
type objectList struct {
	cli.TypeMeta
	Snapshot string       `json:"snapshot"`
	Revision int64        `json:"revision"`
	Items    []objectFact `json:"items"`
	Unasked  int          `json:"unasked,omitempty"` // number of values that --selector has left out because their labels cannot be read

	wide  bool
	asked []string // resources in the order of the arguments
	now   time.Time
}

// objectFact describes an object in the list.
type objectFact struct {
	Resource   string             `json:"resource"`
	Kind       string             `json:"kind,omitempty"`
	APIVersion string             `json:"apiVersion,omitempty"`
	Namespace  string             `json:"namespace,omitempty"`
	Name       string             `json:"name"`
	Created    *time.Time         `json:"created,omitempty"`
	Labels     map[string]string  `json:"labels,omitempty"`
	Key        string             `json:"key"`
	Revision   int64              `json:"revision"` // revision of the last change
	Bytes      int64              `json:"bytes"`
	Encryption *encryption.Stored `json:"encryption,omitempty"`
	Error      string             `json:"error,omitempty"` // why the object could not be read

	path kubeobject.Path // with the exact bytes of the key
}

// list reads the chosen objects, in the order in which they are stored in the file.
func (o *LsOptions) list(ctx context.Context, ix *kubeobject.Index, choices []choice) (*objectList, error) {
	l := &objectList{
		TypeMeta: cli.Kind("SnapshotObjects"), Snapshot: o.Snapshot, Revision: ix.Revision, Items: []objectFact{},
		wide: o.Form == wide, now: time.Now(),
	}
	for _, c := range choices {
		if r := c.resource.String(); c.key == "" && !slices.Contains(l.asked, r) {
			l.asked = append(l.asked, r)
		}
	}

	entries := slices.Collect(chosenEntries(ix, choices))
	slices.SortFunc(entries, func(a, b kubeobject.Entry) int { return cmp.Compare(a.Mod, b.Mod) })
	for _, e := range entries {
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		m, err := ix.Metadata(e)
		if err != nil && !kubeobject.IsOfValue(err) {
			return nil, err
		}
		switch {
		case err != nil && !o.selector.Empty():
			l.Unasked++
		case err != nil || o.selector.Matches(labels.Set(m.Labels)):
			l.Items = append(l.Items, newObjectFact(e, m, err))
		}
	}
	return l, nil
}

func newObjectFact(e kubeobject.Entry, m *metav1.PartialObjectMetadata, err error) objectFact {
	f := objectFact{
		Resource: jsonName(e.Resource.String()), Namespace: jsonName(e.Namespace), Name: jsonName(e.Name), path: e.Path,
		Key: jsonName(e.Key), Revision: e.Mod, Bytes: e.Size, Error: notation.ErrorField(err),
	}

	if encrypted := (*kubeobject.EncryptedError)(nil); errors.As(err, &encrypted) {
		f.Encryption = &encrypted.Stored
	}
	if err == nil {
		f.Kind = m.Kind
		f.APIVersion = m.APIVersion
		f.Labels = m.Labels
		f.Created = notation.TimeField(m.CreationTimestamp.Time)
	}
	return f
}

// sort sorts by name as kubectl does, by size with the largest first, or by age with the youngest first.
func (l *objectList) sort(by string) {
	slices.SortFunc(l.Items, func(a, b objectFact) int {
		order := 0
		switch by {
		case "size":
			order = cmp.Compare(b.Bytes, a.Bytes)
		case "age":
			order = age(b).Compare(age(a))
		}
		return cmp.Or(order, cmp.Compare(slices.Index(l.asked, a.Resource), slices.Index(l.asked, b.Resource)), cmp.Compare(a.Key, b.Key))
	})
}

func age(f objectFact) time.Time {
	if f.Created == nil {
		return time.Time{}
	}
	return *f.Created
}

// names returns the names in the format of kubectl get -o name, with the result of qualifier before each NAME.
func (l *objectList) names(qualifier func(kubeobject.Path) string) (names []string) {
	for _, f := range l.Items {
		kind := f.path.Resource.String()
		if f.Kind != "" && !f.path.Foreign {
			group, _, _ := strings.Cut(f.APIVersion, "/")
			kind = strings.ToLower(f.Kind)
			if group != f.APIVersion {
				kind += "." + group
			}
		}
		names = append(names, kind+"/"+qualifier(f.path)+f.path.Name)
	}
	return names
}

func (l *objectList) Words() string {
	if len(l.Items) == 0 {
		return ""
	}

	var noted, namespaced bool
	for _, f := range l.Items {
		noted = noted || f.Error != ""
		namespaced = namespaced || f.Namespace != ""
	}

	// columns omits columns that are empty in all rows.
	columns := func(resource, namespace, name, age, created, revision, size, note string) (row []string) {
		if len(l.asked) > 1 {
			row = append(row, resource)
		}
		if namespaced {
			row = append(row, namespace)
		}
		row = append(row, name, age)
		if l.wide {
			row = append(row, created, revision, size)
		}
		if noted {
			row = append(row, note)
		}
		return row
	}

	t := output.PageTable{Head: columns("RESOURCE", "NAMESPACE", "NAME", "AGE", "CREATED", "REVISION", "SIZE", "NOTE")}
	for _, f := range l.Items {
		old := "?"
		created := "?"
		if f.Created != nil {
			old = notation.Period(l.now.Sub(*f.Created))
			created = f.Created.Format(time.DateTime) + "Z"
		}
		t.Row(columns(notation.EscapedName(f.path.Resource.String()), notation.EscapedName(f.path.Namespace), notation.EscapedName(f.path.Name), old, created, fmt.Sprint(f.Revision), output.Size(f.Bytes), f.note())...)
	}
	return t.String()
}

// note returns why an object could not be read, in a few words.
func (f objectFact) note() string {
	if f.Encryption != nil {
		return output.Joined(", ", "encrypted: "+f.Encryption.Provider, output.Prefixed("key ", f.Encryption.Key))
	}
	return f.Error
}
