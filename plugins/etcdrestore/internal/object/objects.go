// Package object contains the commands for the Kubernetes objects in a snapshot.
package object

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	kubeschema "k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// ObjectsOptions are the flags of commands that read the objects in a snapshot.
type ObjectsOptions struct {
	*cli.Options
	Snapshot string
	Revision int64
	Prefix   string
	Config   string // file with the API server's encryption keys, or "live"; "" for none
	Form     string // value of -o, which allows more formats here than in other commands

	streams    cli.Streams
	checksHash bool     // the values may go into a cluster, and a damaged one can still be decoded
	writes     bool     // the command writes them into a cluster itself
	keys       *keyring // nil: encrypted objects cannot be read
}

// AddFlags adds the flags to fs. The command's own --output replaces the global one.
func (o *ObjectsOptions) AddFlags(fs *pflag.FlagSet) {
	fs.Int64Var(&o.Revision, "revision", 0, "use the state at revision `N`, if that is still in the history (default: the latest)")
	fs.StringVar(&o.Prefix, "etcd-prefix", "", "`PREFIX` of all keys, as in the API server's --etcd-prefix (default: detected)")
	fs.StringVar(&o.Config, cli.ProviderConfigFlag, "", providerConfigUsage)
}

// Validate reports invalid and conflicting flags.
func (o *ObjectsOptions) Validate() error {
	if o.Revision < 0 {
		return errors.New("--revision must not be negative")
	}
	return nil
}

// readSnapshot opens the snapshot and calls read. It returns an error if the file has changed meanwhile.
func (o *ObjectsOptions) readSnapshot(ctx context.Context, read func(*snapshot.File, kubeobject.Options) error) (err error) {
	if o.keys == nil {
		if o.keys, err = newKeyring(o.Config, o.Options, o.streams); err != nil {
			return err
		}
	}

	f, err := snapshot.OpenContext(ctx, o.Snapshot)
	if err != nil {
		return err
	}
	defer f.Close()

	if o.checksHash {
		use := soundness.Read
		if o.writes {
			use = soundness.Undo
		}
		if err := checkValues(ctx, f, use, o.streams.ErrOut); err != nil {
			return err
		}
	}

	reporter := &cli.SlowProgress{Reporter: o.Reporter(o.streams)}
	defer reporter.Finish()
	if err := read(f, kubeobject.Options{Revision: o.Revision, Prefix: o.Prefix, Decrypter: o.keys.decrypters(ctx), Progress: reporter}); err != nil {
		missing := errors.Is(err, kubeobject.ErrResource) || errors.Is(err, kubeobject.ErrNotFound) || errors.Is(err, errNothing)
		if missing && isPlain(f) {
			err = output.WithHint(err, "%s; get prints the value of a key, and ls lists the keys: %s", plainEtcd(o.Snapshot), hint.Plugin("ls", o.Snapshot))
		}
		return f.Judge(ctx, f.Explain(err))
	}
	return f.Unchanged()
}

// checkValues returns an error if the values in f must not be put to a use. Otherwise it prints the doubts about them.
func checkValues(ctx context.Context, f *snapshot.File, use soundness.Use, errOut io.Writer) error {
	state, err := soundness.CheckValues(ctx, f, use)
	if err == nil {
		archivecmd.WarnOfDoubts(errOut, state)
	}
	return err
}

// isPlain reports whether the snapshot is known to contain no Kubernetes objects.
func isPlain(f *snapshot.File) bool {
	yes, err := f.Kubernetes()
	return err == nil && !yes
}

func plainEtcd(name string) string {
	return name + " contains no Kubernetes objects"
}

// resources returns the resources in a list of names, separated by commas.
func (o *ObjectsOptions) resources(names *kubeobject.Names, list string) (all []kubeschema.GroupResource, err error) {
	if r, err := resolve(names, list); err == nil { // the first element of plain keys may contain a comma
		return append(all, r), nil
	}
	for name := range strings.SplitSeq(list, ",") {
		r, err := resolve(names, strings.TrimSpace(name))
		if err != nil {
			return nil, exitcode.Usage(output.WithHint(err, "list the resources: %s", hint.Plugin("ls", o.Snapshot)))
		}
		if !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	return all, nil
}

// resolve returns the resource for a name that may contain escapes.
func resolve(names *kubeobject.Names, typed string) (kubeschema.GroupResource, error) {
	if r, err := names.Resolve(notation.Unescaped(typed)); err == nil {
		return r, nil
	}
	return names.Resolve(typed)
}

// isAmbiguous reports whether an error of resolve means that the name fits several resources.
func isAmbiguous(err error) bool {
	var several interface{ Ambiguous() }
	return errors.As(err, &several)
}

// namespace returns the value of -n, "" for all namespaces.
func (o *ObjectsOptions) namespace() string { return *o.Namespace }

// checkNamespaces returns an error if both -A and -n are given, because only one of them could take effect.
func checkNamespaces(all bool, namespace string) error {
	if all && namespace != "" {
		return errors.New("-n and -A exclude each other")
	}
	return nil
}

// wide is the value of -o for more columns.
const wide = "wide"

// complete returns a completer for words that are read from a snapshot.
func (o *ObjectsOptions) complete(file string, words func(*kubeobject.Index, *kubeobject.Names) ([]string, error)) cli.Completer {
	return cli.CompleteWith(func(ctx context.Context, _ []string) ([]string, error) {
		f, err := snapshot.OpenContext(context.Background(), file)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		ix, names, err := kubeobject.IndexOf(ctx, f, kubeobject.Options{Revision: o.Revision, Prefix: o.Prefix})
		if err != nil {
			return nil, err
		}
		return words(ix, names)
	})
}

// completeResources completes the resources in a snapshot, with the shortest unique name of each.
func (o *ObjectsOptions) completeResources(file string) cli.Completer {
	return o.complete(file, func(ix *kubeobject.Index, names *kubeobject.Names) (words []string, _ error) {
		for _, u := range ix.Usage {
			word := u.Resource.String()
			if r, err := names.Resolve(u.Resource.Resource); err == nil && r == u.Resource {
				word = u.Resource.Resource
			}
			words = append(words, word)
		}
		slices.Sort(words)
		return words, nil
	})
}

// completeNames completes the names of a resource's objects, in the namespace of -n if that is given.
// before is put in front of each name.
func (o *ObjectsOptions) completeNames(file, resource, before string) cli.Completer {
	return o.complete(file, func(ix *kubeobject.Index, names *kubeobject.Names) ([]string, error) {
		r, err := names.Resolve(resource)
		if err != nil {
			return nil, err
		}
		return namesOf(ix, r, o.namespace(), before), nil
	})
}

func namesOf(ix *kubeobject.Index, r kubeschema.GroupResource, namespace, before string) (words []string) {
	for e := range ix.Of(r) {
		if word := before + e.Name; (namespace == "" || e.Namespace == namespace) && !strings.ContainsFunc(word, unprintable) {
			words = append(words, word)
		}
	}
	slices.Sort(words)
	return slices.Compact(words) // several namespaces can have the same name
}

// unprintable reports whether r cannot be part of an object's name. A key in etcd can contain any
// character.
func unprintable(r rune) bool { return r <= ' ' || r >= 0x7f }

// completeChoice completes RESOURCE, and NAME after RESOURCE/.
func (o *ObjectsOptions) completeChoice(file string) cli.Completer {
	return func(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if resource, _, slash := strings.Cut(begun, "/"); slash {
			return o.completeNames(file, resource, resource+"/")(cmd, args, begun)
		}
		return o.completeResources(file)(cmd, args, begun)
	}
}

// completeNamespaces completes the namespaces in the snapshot, which is the first argument.
func (o *ObjectsOptions) completeNamespaces(cmd *cobra.Command, args []string, begun string) ([]cobra.Completion, cobra.ShellCompDirective) {
	if len(args) == 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return o.complete(args[0], func(ix *kubeobject.Index, _ *kubeobject.Names) ([]string, error) {
		return namesOf(ix, kubeschema.GroupResource{Resource: "namespaces"}, "", ""), nil
	})(cmd, args, begun)
}
