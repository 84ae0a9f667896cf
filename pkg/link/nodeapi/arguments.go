package nodeapi

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
)

// arguments is the command line of a command below "node". Its methods return it with more flags.
type arguments []string

func command(words ...string) arguments { return words }

// commandLine returns the arguments of the program for a command below "node".
func commandLine(a arguments) []string { return append([]string{"node"}, a...) }

func (a arguments) with(words ...string) arguments { return slices.Concat(a, words) }

// flag adds a flag, unless its value is empty.
func (a arguments) flag(name, value string) arguments {
	if value == "" {
		return a
	}
	return a.with("--" + name + "=" + value)
}

// list adds a flag with a comma-separated list, unless the list is empty.
func (a arguments) list(name string, values []string) arguments {
	return a.flag(name, strings.Join(values, ","))
}

// each adds a flag once for each value.
func (a arguments) each(name string, values []string) arguments {
	for _, v := range values {
		a = a.flag(name, v)
	}
	return a
}

// when adds a flag without a value, if set is true.
func (a arguments) when(set bool, name string) arguments {
	if !set {
		return a
	}
	return a.with("--" + name)
}

// settings adds the flag that replaces all settings of a run.
func (a arguments) settings(s settings.Settings) arguments {
	text, _ := json.Marshal(s) // it only has numbers and booleans
	return a.flag("settings", string(text))
}

func (a arguments) json() arguments { return a.with("-o", "json") }

// root adds the flag with which a command in a confined helper pod finds any file of its node.
func (a arguments) root(n transport.Node) arguments {
	if pod, is := n.(interface{ Root() string }); is && pod.Root() != "/" {
		return a.flag("rootfs", pod.Root())
	}
	return a
}
