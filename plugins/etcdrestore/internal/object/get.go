package object

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/printers"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// raw is the form of the bytes as they are stored.
const raw = "raw"

// NewCmdGet returns the command "get".
func NewCmdGet(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &GetOptions{ObjectsOptions: ObjectsOptions{Options: opts, streams: streams, checksHash: true}, print: genericclioptions.NewPrintFlags("")}
	cmd := &cobra.Command{
		Use:   "get SNAPSHOT (RESOURCE [NAME] | KEY)",
		Short: "Print objects from a snapshot",
		Long: `RESOURCE is any name that kubectl accepts. Objects are printed in the API
version in which they are stored. Without -n, NAME must be unique across all
namespaces. You can also write RESOURCE/NAME, or RESOURCE/NAMESPACE/NAME as
diff prints it. Secret data is masked by default.

KEY is a key in etcd. If its value is not a Kubernetes object, get prints it as
text; -o raw prints the exact bytes.

--for-apply omits the fields that the API server sets (such as uid,
resourceVersion and status), owner references, and fields that are invalid in a
new object, such as a Job's generated selector.

A snapshot with a wrong SHA-256 is refused. If an object of a list cannot be
read, get prints the other ones, and fails.`,
		Example: `  # One object, as YAML
  kubectl etcd-restore get snapshot.db deployment web -n shop
  kubectl etcd-restore get snapshot.db cm/settings -n shop -o jsonpath={.data}

  # Restore an object in the cluster
  kubectl etcd-restore get snapshot.db deploy/web -n shop --for-apply |
    kubectl apply -f -

  # All ConfigMaps of a namespace
  kubectl etcd-restore get snapshot.db configmaps -n shop -o json

  # The value of another program's key
  kubectl etcd-restore get snapshot.db /service/pg/config`,
		Args: func(cmd *cobra.Command, args []string) error {
			if err := o.parseArgs(args); err != nil {
				return command.UsageError(cmd, err)
			}
			return nil
		},
		ValidArgsFunction: o.completeArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return command.Run(cmd, o)
		},
	}

	o.AddFlags(cmd.Flags())
	o.print.AddFlags(cmd)
	form := cmd.Flags().Lookup("output")
	form.Value = cli.FormFlag{Form: o.print.OutputFormat, Format: &o.Format}
	form.Usage = "`FORMAT`: yaml, json, name, jsonpath=TEMPLATE, go-template=TEMPLATE, raw, or another kubectl format (default: yaml)"
	forms := append(o.print.AllowedFormats(), raw)

	command.Must(
		cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(forms, cobra.ShellCompDirectiveNoFileComp)),
		cmd.RegisterFlagCompletionFunc("namespace", o.completeNamespaces),
	)
	return cmd
}

// GetOptions are the flags of get.
type GetOptions struct {
	ObjectsOptions
	Resource      string // without Name, also RESOURCE/NAME or a key
	Name          string // "": Resource alone selects the objects
	ForApply      bool
	AllNamespaces bool
	ShowSecrets   bool

	print   *genericclioptions.PrintFlags
	printer printers.ResourcePrinter
	anyForm bool // -o is not given
}

// AddFlags adds the flags to fs.
func (o *GetOptions) AddFlags(fs *pflag.FlagSet) {
	o.ObjectsOptions.AddFlags(fs)
	fs.StringVarP(o.Namespace, "namespace", "n", "", "the `NAMESPACE` of the object")
	fs.BoolVarP(&o.AllNamespaces, "all-namespaces", "A", false, "search all namespaces (the default)")
	fs.BoolVar(&o.ForApply, "for-apply", false, "omit fields that kubectl apply cannot create")
	fs.BoolVar(&o.ShowSecrets, "show-secrets", false, "print the data of Secrets")
}

func (o *GetOptions) completeArgs(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	switch {
	case len(args) == 0:
		return nil, cobra.ShellCompDirectiveDefault
	case len(args) == 1:
		return o.completeChoice(args[0])(cmd, args, begun)
	case len(args) == 2 && !strings.Contains(args[1], "/"):
		return o.completeNames(args[0], args[1], "")(cmd, args, begun)
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}

// parseArgs parses the arguments.
func (o *GetOptions) parseArgs(args []string) error {
	switch len(args) {
	case 0:
		return errors.New("SNAPSHOT is missing")
	case 1:
		return errors.New("RESOURCE is missing")
	case 2:
		o.Resource = args[1]
	case 3:
		o.Resource = args[1]
		o.Name = args[2]
		if o.Name == "" {
			return errors.New("NAME is empty")
		}
	default:
		return fmt.Errorf("SNAPSHOT, RESOURCE and NAME expected, got %d arguments", len(args))
	}
	o.Snapshot = args[0]
	return nil
}

// chosen returns the selection as one argument.
func (o *GetOptions) chosen() string {
	if o.Name == "" {
		return o.Resource
	}
	return o.Resource + "/" + o.Name
}

// Validate reports invalid and conflicting flags.
func (o *GetOptions) Validate() (err error) {
	if err := checkNamespaces(o.AllNamespaces, o.namespace()); err != nil {
		return err
	}

	o.Form = *o.print.OutputFormat
	o.anyForm = o.Form == ""
	if o.anyForm {
		o.Form = string(cli.YAML)
	}

	switch {
	case o.Form == raw && o.ForApply:
		return errors.New("--for-apply cannot be combined with -o raw, which prints the stored bytes")
	case o.Form != raw:
		*o.print.OutputFormat = o.Form
		if o.printer, err = printerOf(o.print); err != nil {
			return err
		}
	}

	return o.ObjectsOptions.Validate()
}

// Run prints the objects.
func (o *GetOptions) Run(ctx context.Context) error {
	var list *listPrinter
	err := o.readSnapshot(ctx, func(f *snapshot.File, opts kubeobject.Options) error {
		ix, names, err := kubeobject.IndexOf(ctx, f, opts)
		if err != nil {
			return err
		}

		known := o.catalog(ix, names)
		choices, err := known.selected(o.chosen())
		if err != nil {
			return err
		}

		g := &getter{GetOptions: o, ix: ix, qualifier: known.qualifier()}
		first := choices[0]
		switch {
		case !first.isOne() && o.Form == raw:
			return exitcode.Usage(output.WithHint(errors.New("-o raw is for one object: NAME is missing"), "list the names: %s", hint.Plugin("ls", o.Snapshot, o.chosen())))
		case !first.isOne():
			list = &listPrinter{GetOptions: o}
			return g.all(ctx, choices, list)
		case first.key == "" && slices.ContainsFunc(choices, func(c choice) bool { return c.resource != first.resource }):
			return exitcode.Usage(output.WithHint(fmt.Errorf("only one RESOURCE is allowed with a NAME, got %q", o.chosen()), "give only one RESOURCE, or leave out the NAME"))
		case first.entry == nil:
			return known.errNotFound(first)
		case o.Form == raw:
			return g.raw(*first.entry, o.streams.Out)
		}
		return g.one(ctx, *first.entry)
	})

	if list == nil {
		return err
	}
	return list.end(ctx, err) // only now is it known that the snapshot has not changed
}

// ErrSecret is returned if a Secret would be printed that cannot be masked.
var ErrSecret = errors.New("this would print a Secret")

// getter prints objects from one snapshot.
type getter struct {
	*GetOptions
	ix        *kubeobject.Index
	qualifier func(kubeobject.Path) string // see catalog.qualifier

	masked bool
}

// raw writes the bytes as they are stored.
func (g *getter) raw(e kubeobject.Entry, w io.Writer) error {
	m, err := g.ix.Metadata(e)
	if err != nil && !kubeobject.IsOfValue(err) {
		return err
	}

	encrypted := errors.Is(err, kubeobject.ErrEncrypted)
	secretByKind := err == nil && m.Kind == "Secret"
	secret := e.Resource.String() == "secrets" || secretByKind
	if secret && !encrypted && !g.ShowSecrets {
		return output.WithHint(ErrSecret, "add --show-secrets to print it")
	}

	return g.ix.Value(e, func(value []byte) error {
		_, err := w.Write(value)
		return err
	})
}

// one prints one object, or a value that is not an object.
func (g *getter) one(ctx context.Context, e kubeobject.Entry) error {
	o, err := g.object(e)
	if err == nil {
		g.printNote()
		return g.show(ctx, g.streams.Out, o)
	}

	plain := isPlainValue(e, err)
	if plain && g.anyForm && !g.ForApply {
		return g.text(e)
	}

	err = fmt.Errorf("%s: %w", notation.EscapedName(e.Key), err)
	if advice := g.keys.howToDecrypt(g.ix, err); advice != "" {
		return output.WithHint(err, "%s", advice)
	}
	if plain {
		return output.WithHint(err, "print its value: %s",
			hint.Plugin("get", g.Snapshot, g.chosen()).Flag("n", g.namespace()).Flag("etcd-prefix", g.Prefix).Flag("revision", revisionWord(g.Revision)).Flag("o", raw))
	}
	return err
}

// isPlainValue reports whether the error of decoding an entry means that its value is not an object at all.
func isPlainValue(e kubeobject.Entry, err error) bool {
	return errors.Is(err, kubeobject.ErrNoObject) || e.Foreign && errors.Is(err, kubeobject.ErrDamaged)
}

// text prints a value as lines of text, with escapes instead of the characters that a terminal would not show.
func (g *getter) text(e kubeobject.Entry) error {
	var value strings.Builder
	if err := g.raw(e, &value); err != nil {
		return err
	}

	stored := strings.TrimSuffix(value.String(), "\n")
	text := escapedLines(stored)
	if text != stored {
		fmt.Fprintln(g.streams.ErrOut, "note: unprintable bytes are shown as escapes; -o raw prints the exact value")
	}
	_, err := fmt.Fprintln(g.streams.Out, text)
	return err
}

// object returns the object as it is printed: with masked Secrets, and prepared for kubectl apply if
// requested.
func (g *getter) object(e kubeobject.Entry) (*unstructured.Unstructured, error) {
	o, err := g.ix.Object(e)
	if err != nil {
		return nil, err
	}

	if kubeobject.IsSecret(o) && !g.ShowSecrets {
		if g.ForApply {
			return nil, output.WithHint(fmt.Errorf("%w, and applying a masked one would destroy it", ErrSecret), "add --show-secrets")
		}
		kubeobject.Mask(o)
		g.masked = true
	}

	if g.Form == "name" {
		o.SetName(notation.EscapedName(g.qualifier(e.Path) + o.GetName()))
		o.SetKind(output.Clean(o.GetKind()))
		o.SetAPIVersion(output.Clean(o.GetAPIVersion()))
	}
	if g.ForApply {
		kubeobject.Upgrade(o)
		kubeobject.ForApply(o)
	}
	return o, nil
}

// printNote prints to stderr that Secrets were masked.
func (g *getter) printNote() {
	if g.masked && g.Form != "name" {
		fmt.Fprintln(g.streams.ErrOut, "note: the data of Secrets is masked; --show-secrets shows it")
	}
}
