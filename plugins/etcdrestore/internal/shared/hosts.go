package shared

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	"github.com/etcd-restore/etcd-restore/pkg/transport/ssh"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/plugins/internal/progress"
)

// SplitLists accepts several hosts, nodes or members in one flag, as in --ssh cp1,cp2,cp3.
func SplitLists(flags *pflag.FlagSet) {
	command.SplitLists(flags, "ssh", "exclude-node", "assert-destroyed", "assert-rolled-back")
}

// NodeFlag is a flag that specifies how to connect to the nodes, with its values.
type NodeFlag struct {
	Name   string   `json:"name"`
	Values []string `json:"values"`
	From   string   `json:"from,omitempty"` // file or $VARIABLE that contains it; "" if the user typed it
}

// Words returns the flag as the user would type it.
func (l NodeFlag) Words() (text string) {
	if l.Name == "ssh" {
		return OverSSH(l.Values...)
	}
	for _, v := range l.Values {
		text += " --" + l.Name
		if l.Name != "local" && l.Name != "ssh-sudo" {
			text += " " + output.Quote(v)
		}
	}
	return text
}

// OverSSH returns the flag --ssh for these hosts, or "". One flag with a list keeps the command short.
func OverSSH(hosts ...string) string {
	if len(hosts) == 0 {
		return ""
	}
	words := slices.Clone(hosts)
	for i, host := range words {
		if host != AnyHost {
			words[i] = output.Quote(host)
		}
	}
	return " --ssh " + strings.Join(words, ",")
}

// NodeFlags returns the flags for the connection to the nodes that are set.
func (o *ClusterOptions) NodeFlags() (set []NodeFlag) {
	add := func(name string, is bool, values ...string) {
		if is {
			set = append(set, NodeFlag{Name: name, Values: values, From: o.remembered[name]})
		}
	}
	add("local", o.Local, "true")
	add("ssh", len(o.SSH) > 0, o.SSH...)
	add("ssh-config", o.SSHConfig != "", o.SSHConfig)
	add("ssh-sudo", o.SSHSudo, "true")
	add("node-program", o.NodeProgram != "", o.NodeProgram)
	add("helper-image", o.HelperImage != "", o.HelperImage)
	return set
}

// variable returns the name of the environment variable for a flag.
func variable(flag string) string {
	return "ETCD_RESTORE_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Recall sets the flags for the connection to the nodes that the user did not type. It reads them from
// environment variables, or else from the hosts file.
func (o *Options) Recall(flags *pflag.FlagSet) error {
	defer SplitLists(flags)
	if flags.Lookup("ssh") == nil { // the command connects to no node
		return nil
	}
	file, err := o.OpenHosts()
	if err != nil {
		return err
	}
	sources := []map[string][]string{{}, file.of(o.ClusterID())}
	names := pflag.NewFlagSet("", pflag.ContinueOnError)
	new(ClusterOptions).AddFlags(names)
	names.VisitAll(func(f *pflag.Flag) {
		if value := os.Getenv(variable(f.Name)); value != "" {
			sources[0][f.Name] = []string{value}
		}
	})
	// These two flags together specify the nodes, so both come from the same source.
	chosen := flags.Changed("ssh") || flags.Changed("local")
	for _, s := range sources {
		if chosen {
			delete(s, "ssh")
			delete(s, "local")
		}
		chosen = chosen || s["ssh"] != nil || s["local"] != nil
	}
	o.remembered = map[string]string{}
	names.VisitAll(func(f *pflag.Flag) { // --ssh comes before --ssh-config
		for i, from := range []string{"$" + variable(f.Name), file.Path} {
			values := sources[i][f.Name]
			if values == nil || flags.Changed(f.Name) || strings.HasPrefix(f.Name, "ssh-") && !flags.Changed("ssh") {
				continue
			}
			for _, v := range values {
				if setErr := flags.Set(f.Name, v); setErr != nil && err == nil {
					err = exitcode.Usage(output.WithHint(fmt.Errorf("%s: %w", from, setErr), "unset %s", variable(f.Name)))
				}
			}
			o.remembered[f.Name] = from
		}
	})
	return err
}

// TellRemembered prints the flags that the user did not type, unless the output is for a script.
func (o *Options) TellRemembered(streams Streams, flags *pflag.FlagSet) {
	if o.Format != Text || o.Progress == progress.JSON || o.Progress == progress.None {
		return
	}
	var leads []NodeFlag
	flags.VisitAll(func(f *pflag.Flag) {
		if from := o.remembered[f.Name]; from != "" {
			values := []string{f.Value.String()}
			if list, ok := f.Value.(pflag.SliceValue); ok {
				values = list.GetSlice()
			}
			leads = append(leads, NodeFlag{f.Name, values, from})
		}
	})
	var p Page
	for _, line := range FlagSources(leads) {
		p.Fold("using ", "  ", line)
	}
	fmt.Fprint(streams.ErrOut, p.String())
}

// FlagSources returns one line for each place from which flags were read.
func FlagSources(leads []NodeFlag) (lines []string) {
	for i, l := range leads {
		same := func(other NodeFlag) bool { return other.From == l.From }
		if slices.ContainsFunc(leads[:i], same) {
			continue
		}
		text := ""
		for _, other := range leads[i:] {
			if same(other) {
				text += other.Words()
			}
		}
		lines = append(lines, output.Clean(strings.TrimSpace(text)+", from "+l.From))
	}
	return lines
}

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

// ClusterID returns the cluster in the flags or the environment. If the kubeconfig is invalid, the
// result matches no entry of the hosts file.
func (o *Options) ClusterID() ClusterID {
	config, err := (&ClusterOptions{Options: o}).RESTConfig()
	if err != nil {
		if errors.Is(err, errNoKubeconfig) {
			return ClusterID{}
		}
		return ClusterID{Authority: "unknown"}
	}
	id := ClusterID{Context: *o.Context, Authority: config.Host}
	if raw, err := o.ToRawKubeConfigLoader().RawConfig(); err == nil && id.Context == "" {
		id.Context = raw.CurrentContext
	}
	certificates := config.CAData
	if len(certificates) == 0 && config.CAFile != "" {
		certificates, _ = os.ReadFile(config.CAFile)
	}
	if certificates = bytes.TrimSpace(certificates); len(certificates) > 0 {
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
	if err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o022 != 0 { // the file specifies a program that runs as root on the nodes
		return nil, exitcode.Usage(output.WithHint(fmt.Errorf("%s: other users may write to it", f.Path), "chmod go-w %s", output.Quote(f.Path)))
	}
	var text []byte
	if err == nil { // a file with unknown permissions is not read
		text, err = os.ReadFile(f.Path)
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
		key, value := n.Content[i], n.Content[i+1]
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
			values = command.Words(values)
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
		return h.ClusterID == id || h.Context == id.Context && h.Context != "" && h.Authority == ""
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
	switch entry := newHostsNode(id, flags); {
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
	if err := newfile.Check(path, true); err != nil {
		return err
	}
	file, err := newfile.Create(path)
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

// AnyHost is a placeholder for a host that only the user knows.
const AnyHost = "[USER@]HOST"

// Way returns the flags for the same nodes and for additional hosts, for commands that the user can
// paste. Flags from the hosts file or the environment are omitted. With an additional host, all hosts
// are included, because --ssh replaces the hosts of the file.
func (o *ClusterOptions) Way(more ...string) (flags string) {
	for _, l := range o.NodeFlags() {
		if l.From != "" && (len(more) == 0 || l.Name != "ssh" && l.Name != "local") {
			continue
		}
		if l.Name == "ssh" {
			l.Values, more = slices.Concat(l.Values, more), nil
		}
		flags += l.Words()
	}
	return flags + OverSSH(more...) + o.Connection()
}

// Command returns a command of this program with the flags for the same nodes.
func (o *ClusterOptions) Command(words string) string {
	return o.Program + " " + words + o.Way()
}
