package object

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NewCmdCheckEncryption returns the command "check-encryption".
func NewCmdCheckEncryption(streams cli.Streams, opts *cli.Options) *cobra.Command {
	o := &CheckEncryptionOptions{Options: opts, streams: streams}
	cmd := &cobra.Command{
		Use:   "check-encryption SNAPSHOT",
		Short: "Check that the API server has the keys to read a snapshot",
		Long: `Run this before a restore. It shows which resources are encrypted, with which
provider and key, and why any of them cannot be read. Nothing is changed, and no
key is printed.

It decrypts every value. KMS-encrypted values are only listed.

The exit code is 4 if a value cannot be read, and 1 if the result depends on a
KMS plugin.`,
		Example: `  # On a control-plane node
  sudo kubectl etcd-restore check-encryption snapshot.db

  # On any other computer, with a copy of the file
  kubectl etcd-restore check-encryption snapshot.db \
    --encryption-provider-config encryption.yaml

  # In a script
  kubectl etcd-restore check-encryption snapshot.db -o json \
    --encryption-provider-config encryption.yaml`,
		Args: command.OneFile,
		RunE: func(cmd *cobra.Command, args []string) error { return o.Run(cmd.Context(), args[0]) },
	}

	o.AddFlags(cmd.Flags())
	return cmd
}

// CheckEncryptionOptions are the flags of check-encryption.
type CheckEncryptionOptions struct {
	*cli.Options
	Config string
	Prefix string
	RootFS string

	streams cli.Streams
}

// AddFlags adds the flags to fs.
func (o *CheckEncryptionOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Config, cli.ProviderConfigFlag, "", "`FILE` with the kube-apiserver's encryption keys (default: from this node's manifest)")
	fs.StringVar(&o.Prefix, "etcd-prefix", "", "`PREFIX` of the kube-apiserver's keys in etcd (default: as on this node, or detected)")
	command.DirectoryVar(fs, &o.RootFS, "rootfs", "`DIR` where the node's root file system is mounted, if not at /")
	fs.Bool("all", false, "has no effect: every value is decrypted")
}

// Run checks the snapshot and prints the result.
func (o *CheckEncryptionOptions) Run(ctx context.Context, path string) error {
	source, err := o.source()
	if err != nil {
		return err
	}
	result, err := o.check(ctx, path, source)
	if err != nil {
		return err
	}
	if err := o.Print(o.streams.Out, newEncryptionReport(path, source.path, result)); err != nil {
		return err
	}
	return result.Err()
}

func (o *CheckEncryptionOptions) check(ctx context.Context, path string, source keySource) (*contents.EncryptionResult, error) {
	f, err := snapshot.OpenContext(ctx, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if _, err := soundness.CheckValues(ctx, f, soundness.Read); err != nil {
		return nil, err
	}
	view, err := f.Keyspace()
	if err != nil {
		return nil, err
	}

	reporter := &cli.SlowProgress{Reporter: o.Reporter(o.streams)}
	defer reporter.Finish()

	if source.prefix == "" {
		summary, err := kubeobject.Summarize(ctx, view, kubeobject.Options{Progress: reporter})
		if err == nil {
			err = summary.OnePrefix()
		}
		if err != nil {
			return nil, f.Explain(err)
		}
	}

	result, err := contents.CheckEncryption(ctx, view, source.config, contents.EncryptionOptions{Prefix: source.prefix, Progress: reporter})
	if err != nil {
		return nil, f.Explain(err)
	}
	return result, f.Unchanged()
}

// keySource is the encryption configuration, and where it was found.
type keySource struct {
	config *encryption.Config
	path   string // "": the API server does not encrypt
	prefix string
}

// source returns the configuration in the file of the flag, or the one of the node's kube-apiserver.
func (o *CheckEncryptionOptions) source() (s keySource, err error) {
	s = keySource{config: encryption.None(), path: o.Config, prefix: o.Prefix}
	if o.Config == "" {
		node := kubeadm.Node{Root: o.RootFS}
		m, err := apiServerManifest(node)
		if err != nil {
			return s, err
		}

		if s.path, err = kubeadm.EncryptionConfigPath(m); err != nil {
			return s, err
		}
		if s.prefix == "" {
			if s.prefix, err = m.FlagValue(nodesetup.APIServerComponent, "etcd-prefix"); err != nil {
				return s, err
			}
			s.prefix = cmp.Or(s.prefix, kubeobject.DefaultPrefix)
		}

		if s.path == "" {
			return s, nil
		}
		s.path = node.Path(s.path)
	}

	s.config, err = encryption.Load(s.path)
	return s, err
}

// apiServerManifest reads the manifest of this node's kube-apiserver.
func apiServerManifest(node kubeadm.Node) (*staticpod.Manifest, error) {
	m, err := node.APIServerManifest()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, exitcode.Usage(output.WithHint(fmt.Errorf("--%s is missing, and this is not a control-plane node: %w", cli.ProviderConfigFlag, err), "copy the file from a control-plane node: %s/kube-apiserver.yaml names it", nodesetup.DefaultManifests))
	}
	return m, err
}

// encryptionReport is the output of check-encryption -o json.
type encryptionReport struct {
	cli.TypeMeta
	Snapshot string            `json:"snapshot"`
	Config   string            `json:"config"` // "": the API server does not encrypt
	Readable string            `json:"readable"`
	Groups   []encryptionGroup `json:"groups"`
}

// encryptionGroup contains all values of a resource that are encrypted with the same key, or that are not
// encrypted.
type encryptionGroup struct {
	Resource string `json:"resource"`
	Provider string `json:"provider,omitempty"` // "": not encrypted
	Version  string `json:"version,omitempty"`
	Key      string `json:"key,omitempty"` // name of the key, or of the KMS plugin
	KeyID    string `json:"keyID,omitempty"`
	Values   int    `json:"values"`
	Tried    int    `json:"tried"` // always equals values
	Failed   int    `json:"failed"`
	Readable string `json:"readable"` // yes, no, unknown
	Reason   string `json:"reason,omitempty"`
	First    string `json:"first,omitempty"` // key in etcd of the first value that could not be decrypted
	Error    string `json:"error,omitempty"`
}

func newEncryptionReport(snapshot, config string, result *contents.EncryptionResult) encryptionReport {
	r := encryptionReport{TypeMeta: cli.Kind("EncryptionCheck"), Snapshot: snapshot, Config: config, Groups: []encryptionGroup{}}
	for _, g := range result.Groups {
		r.Groups = append(r.Groups, encryptionGroup{
			Resource: g.Resource, Provider: g.Stored.Provider, Version: g.Stored.Version, Key: g.Stored.Key, KeyID: g.Stored.KeyID,
			Values: g.Values, Tried: g.Values, Failed: g.Failed,
			Readable: readable(g.Err), Reason: reasonWords(g.Err), First: jsonName(g.Key), Error: notation.ErrorField(g.Err),
		})
	}
	r.Readable = readable(result.Err())
	return r
}

func readable(err error) string {
	switch {
	case err == nil:
		return "yes"
	case errors.Is(err, encryption.ErrPlugin), errors.Is(err, contents.ErrEncryptionUnknown):
		return "unknown"
	}
	return "no"
}

// reasonWords returns an error in a few words, to fit into a column.
func reasonWords(err error) string {
	for _, r := range []struct {
		is  error
		say string
	}{
		{encryption.ErrPlugin, "ask the KMS plugin"},
		{encryption.ErrNotCovered, "resource not covered"},
		{encryption.ErrNoProvider, "no such provider"},
		{encryption.ErrNoKey, "no key of that name"},
		{encryption.ErrWrongKey, "another key of that name"},
		{encryption.ErrDamaged, "cut short"},
		{encryption.ErrPlain, "no provider identity"},
	} {
		if errors.Is(err, r.is) {
			return r.say
		}
	}
	return notation.ErrorField(err)
}

func (r encryptionReport) Words() string {
	var p output.Page
	rows := [][]string{{"RESOURCE", "VALUES", "PROVIDER", "KEY", "READABLE"}}
	var plain, values int

	for _, g := range r.Groups {
		if g.Provider == "" && g.Readable == "yes" {
			plain++
			values += g.Values
			continue
		}
		rows = append(rows, []string{output.Shorten(g.Resource, 40), strconv.Itoa(g.Values), orDash(g.provider()), output.Shorten(orDash(g.Key), 20), output.Joined(": ", g.Readable, g.Reason)})
	}

	p.Line("Keys: %s", r.from())
	if len(rows) > 1 {
		p.Section("")
		p.Table(rows)
		p.Section("")
	}

	for _, g := range r.Groups {
		if g.Failed > 0 && g.Readable == "no" {
			p.Fold("  ", "    ", g.Resource+": "+output.Count(g.Failed, "value")+" of "+strconv.Itoa(g.Values)+" failed, first "+notation.EscapedName(g.First))
		}
	}

	switch {
	case len(r.Groups) == 0:
		p.Line("No keys found under the API server's etcd prefix.")
	case plain > 0:
		p.Line("Not encrypted, and readable: %s of %s.", output.Count(values, "value"), output.Count(plain, "resource"))
	}
	return p.String()
}

func (r encryptionReport) from() string {
	if r.Config == "" {
		return "none, because the kube-apiserver of this node does not encrypt"
	}
	return r.Config
}

func (g encryptionGroup) provider() string {
	return encryption.Stored{Provider: g.Provider, Version: g.Version}.Name()
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
