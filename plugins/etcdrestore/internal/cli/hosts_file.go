package cli

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/link/ssh"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// hostsFileVariable is the environment variable with the path of the hosts file, if it is not in the
// user's configuration directory.
const hostsFileVariable = "ETCD_RESTORE_HOSTS_FILE"

// hostsFile contains the flags for the connection to the nodes of each cluster:
//
//   - context: kubernetes-admin@kubernetes
//     authority: 3f0c…
//     ssh: [root@cp1, root@cp2, root@cp3]
//     ssh-config: /home/me/prod.ssh
type hostsFile struct {
	Path     string
	text     yaml.Node // with the user's comments
	clusters []hostsOf // one for each element of the list
}

type hostsOf struct {
	ClusterID
	flags map[string][]string
}

// ClusterID identifies the cluster of some hosts. Many clusters have the same name in their
// kubeconfigs, kubeadm's default, but each cluster has its own certificate authority.
type ClusterID struct {
	Context   string `json:"context,omitempty"`   // context in the kubeconfig; "" without a kubeconfig
	Authority string `json:"authority,omitempty"` // SHA-256 of the CA certificates, or the address of the server if there are none
}

func (id ClusterID) String() string {
	if id.Context == "" {
		return "use without a kubeconfig"
	}
	return "context " + id.Context
}

// CheckCluster returns an error if the kubeconfig is invalid, or if the user has named one that selects no cluster.
// /dev/null stands for the use without a kubeconfig.
func CheckCluster(o *Options) error {
	_, err := (&ClusterOptions{Options: o}).RESTConfig()
	if !errors.Is(err, errNoKubeconfig) {
		return err
	}
	if !o.namesCluster() || o.namedKubeconfig() == os.DevNull {
		return nil
	}
	return exitcode.Usage(output.WithHint(fmt.Errorf("no API server is known: %w", err),
		"select the cluster with --kubeconfig FILE or --context NAME; or for hosts without a kubeconfig: --kubeconfig %s", os.DevNull))
}

// ClusterID returns the cluster in the flags or the environment. If CheckCluster fails, the
// result matches no entry of the hosts file.
func (o *Options) ClusterID() ClusterID {
	if CheckCluster(o) != nil {
		return ClusterID{Authority: "unknown"}
	}
	config, err := (&ClusterOptions{Options: o}).RESTConfig()
	if err != nil {
		return ClusterID{}
	}

	id := ClusterID{Context: *o.Context, Authority: config.Host}
	if raw, err := o.rawKubeconfig(); err == nil && id.Context == "" {
		id.Context = raw.CurrentContext
	}
	if certificates := bytes.TrimSpace(trustedCAs(config)); len(certificates) > 0 {
		sum := sha256.Sum256(certificates)
		id.Authority = hex.EncodeToString(sum[:16])
	}
	return id
}

// OpenHosts reads the hosts file. A missing file is treated like an empty one.
func (o *Options) OpenHosts() (*hostsFile, error) {
	f := &hostsFile{Path: os.Getenv(hostsFileVariable)}
	if f.Path == "" {
		dir, err := os.UserConfigDir()
		if err != nil { // there is no home directory, for example in a service
			return f, nil
		}
		f.Path = filepath.Join(dir, "etcd-restore", "hosts.yaml")
	}

	info, err := os.Stat(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err == nil && othersMayWrite(info.Mode(), runtime.GOOS) { // the file specifies a program that runs as root on the nodes
		return nil, exitcode.Usage(output.WithHint(fmt.Errorf("%s: other users may write to it", f.Path), "chmod go-w %s", output.Quote(f.Path)))
	}

	var text []byte
	if err == nil { // a file with unknown permissions is not read
		text, err = bounded.ReadFile(f.Path, bounded.File)
	}
	if err == nil {
		err = f.parse(text)
	}
	if err != nil {
		return nil, exitcode.Usage(output.WithHint(fmt.Errorf("%s: %w", f.Path, err),
			"correct it, or do without it: export %s=/dev/null", hostsFileVariable))
	}
	return f, nil
}

// othersMayWrite reports whether the mode of a file shows that other users can change it.
func othersMayWrite(mode fs.FileMode, goos string) bool {
	return disk.ReportsModes(goos) && mode.IsRegular() && mode&0o022 != 0
}

func (f *hostsFile) parse(text []byte) error {
	if err := yaml.Unmarshal(text, &f.text); err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
	}
	if f.text.Kind == 0 { // the file is empty
		return nil
	}

	list := f.text.Content[0]
	if list.Kind != yaml.SequenceNode {
		return fmt.Errorf("line %d: it must be a list, that begins with - context: NAME", list.Line)
	}
	for _, n := range list.Content {
		h, err := f.newHostsOf(n)
		if err != nil {
			return err
		}
		f.clusters = append(f.clusters, h)
	}
	return nil
}

func (f *hostsFile) newHostsOf(n *yaml.Node) (hostsOf, error) {
	h := hostsOf{flags: map[string][]string{}}
	if n.Kind != yaml.MappingNode {
		return h, fmt.Errorf("line %d: context: NAME expected, and below it ssh: [HOST, HOST, HOST]", n.Line)
	}

	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	new(ClusterOptions).AddFlags(flags)
	known := []string{"context", "authority"}
	flags.VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })

	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		value := n.Content[i+1]
		if !slices.Contains(known, key.Value) {
			return h, fmt.Errorf("line %d: unknown field %q; the known fields are %s", key.Line, key.Value, strings.Join(known, ", "))
		}
		values := []string{value.Value}
		if value.Kind != yaml.ScalarNode && (key.Value != "ssh" || value.Decode(&values) != nil) {
			return h, fmt.Errorf("line %d: %s is not a string", value.Line, key.Value)
		}

		switch key.Value {
		case "context":
			h.Context = value.Value
			continue
		case "authority":
			h.Authority = value.Value
			continue
		case "ssh":
			values = command.SplitWords(values)
		case "ssh-config", "node-program":
			values[0] = f.absolute(values[0])
		}

		for _, v := range values {
			if err := flags.Set(key.Value, v); err != nil {
				return h, fmt.Errorf("line %d: %s must be true or false, not %q", value.Line, key.Value, v)
			}
			if err := ssh.CheckHost(v); key.Value == "ssh" && err != nil {
				return h, fmt.Errorf("line %d: %w", value.Line, err)
			}
		}
		h.flags[key.Value] = values
	}
	return h, nil
}

// absolute expands a path in the hosts file: ~/ is the home directory, and other relative paths start
// at the directory of the file.
func (f *hostsFile) absolute(path string) string {
	if below, found := strings.CutPrefix(path, "~/"); found {
		if home, err := os.UserHomeDir(); err == nil {
			return filepath.Join(home, below)
		}
	}
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(filepath.Dir(f.Path), path)
}

// index returns the index of a cluster, or -1. An entry that the user has written may contain only the
// context.
func (f *hostsFile) index(id ClusterID) int {
	return slices.IndexFunc(f.clusters, func(h hostsOf) bool {
		sameContext := h.Context == id.Context && h.Context != "" && h.Authority == ""
		return h.ClusterID == id || sameContext
	})
}

// of returns the flags for a cluster.
func (f *hostsFile) of(id ClusterID) map[string][]string {
	if i := f.index(id); i >= 0 {
		return f.clusters[i].flags
	}
	return nil
}

// Remember stores the flags of a cluster. Without flags, it removes the cluster. It reports whether the
// file has changed.
func (f *hostsFile) Remember(id ClusterID, flags []NodeFlag) (bool, error) {
	i := f.index(id)
	if len(flags) == 0 && i < 0 {
		return false, nil
	}

	if f.text.Kind == 0 {
		f.text = yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{{
			Kind: yaml.SequenceNode, HeadComment: "# How kubectl etcd-restore connects to the nodes of each cluster: see its command hosts.",
		}}}
	}

	list := f.text.Content[0]
	list.Style = 0 // an empty one is written as []
	entry := newHostsNode(id, flags)
	switch {
	case len(flags) == 0:
		list.Content = slices.Delete(list.Content, i, i+1)
	case i < 0:
		list.Content = append(list.Content, entry)
	default:
		list.Content[i] = entry
	}
	return true, f.write()
}

func newHostsNode(id ClusterID, flags []NodeFlag) *yaml.Node {
	entry := &yaml.Node{Kind: yaml.MappingNode}
	add := func(key string, value *yaml.Node) {
		entry.Content = append(entry.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value)
	}
	text := func(s string) *yaml.Node {
		n := &yaml.Node{}
		n.SetString(s)
		return n
	}

	for _, l := range append([]NodeFlag{{Name: "context", Values: []string{id.Context}}, {Name: "authority", Values: []string{id.Authority}}}, flags...) {
		switch l.Name {
		case "ssh":
			hosts := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
			for _, h := range l.Values {
				hosts.Content = append(hosts.Content, text(h))
			}
			add(l.Name, hosts)
		case "local", "ssh-sudo":
			add(l.Name, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: "true"})
		default:
			if l.Values[0] != "" {
				add(l.Name, text(l.Values[0]))
			}
		}
	}
	return entry
}

// write replaces the file atomically.
func (f *hostsFile) write() error {
	text, err := yaml.Marshal(&f.text)
	if err != nil {
		return err
	}

	path := f.Path
	if path == "" {
		return output.WithHint(errors.New("there is no home directory for the hosts file"), "name a file: export %s=FILE", hostsFileVariable)
	}
	if target, err := filepath.EvalSymlinks(path); err == nil { // a symbolic link is kept
		path = target
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := durable.CheckTarget(path, true); err != nil {
		return err
	}

	file, err := durable.Create(path)
	if err != nil {
		return err
	}
	defer file.Discard()

	if _, err := file.Write(text); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	return file.Publish(true)
}
