package cli

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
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
func (l NodeFlag) Words() string {
	switch l.Name {
	case "ssh":
		return OverSSH(l.Values...)
	case "local", "ssh-sudo":
		return hint.Command{}.Switch(l.Name).Words()
	}
	return hint.Command{}.Flag(l.Name, l.Values...).Words()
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
	if flags.Lookup("ssh") == nil || flags.Changed("statefulset") { // the command connects to no node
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
			withoutSSH := strings.HasPrefix(f.Name, "ssh-") && !flags.Changed("ssh")
			if values == nil || flags.Changed(f.Name) || withoutSSH {
				continue
			}
			for _, v := range values {
				if setErr := command.SetFlag(flags, f.Name, v); setErr != nil && err == nil {
					err = exitcode.Usage(output.WithHint(fmt.Errorf("%s: %w", from, setErr), "unset %s", variable(f.Name)))
				}
			}
			o.remembered[f.Name] = from
		}
	})
	return err
}

// storedIn returns the file or the $VARIABLE that has selected the nodes, if they are meant to be those of the kubeconfig.
// A variable applies to all clusters, so it only has to agree with a cluster on the command line.
func (o *Options) storedIn() string {
	source := cmp.Or(o.remembered["ssh"], o.remembered["local"])
	isVariable := source == "$"+variable("ssh") || source == "$"+variable("local")
	if isVariable && !o.typedCluster() {
		return ""
	}
	return source
}

// TellRemembered prints the flags that the user did not type, unless the output is for a script.
func (o *Options) TellRemembered(streams Streams, flags *pflag.FlagSet) {
	if o.Format != Text || o.Progress == output.ProgressJSON || o.Progress == output.ProgressNone {
		return
	}

	var leads []NodeFlag
	flags.VisitAll(func(f *pflag.Flag) {
		if from := o.remembered[f.Name]; from != "" {
			leads = append(leads, NodeFlag{f.Name, valuesOf(f), from})
		}
	})

	var p output.Page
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

// AnyHost is a placeholder for a host that only the user knows.
const AnyHost = "[USER@]HOST"

// Way returns the flags for the same nodes and for additional hosts, for commands that the user can
// paste. Flags from the hosts file or the environment are omitted. With an additional host, all hosts
// are included, because --ssh replaces the hosts of the file.
func (o *ClusterOptions) Way(more ...string) (flags string) {
	for _, l := range o.NodeFlags() {
		choosesTransport := l.Name == "ssh" || l.Name == "local"
		if l.From != "" && (len(more) == 0 || !choosesTransport) {
			continue
		}
		if l.Name == "ssh" {
			l.Values = slices.Concat(l.Values, more)
			more = nil
		}
		flags += l.Words()
	}
	return flags + OverSSH(more...) + o.StatefulSet.words() + o.Connection()
}
