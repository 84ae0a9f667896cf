package kubeadm

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// flag is a flag in a command line, which can contain the same name several times.
type flag struct{ name, value string }

func (f flag) String() string { return "--" + f.name + "=" + f.value }

// flagsIn returns the flags of a program. ok is false if the command starts another program.
func flagsIn(program string, words []string) (all []flag, ok bool) {
	if len(words) == 0 || path.Base(words[0]) != program {
		return nil, false
	}

	for i := 1; i < len(words); i++ {
		name, value, whole := strings.Cut(strings.TrimLeft(words[i], "-"), "=")
		if !whole {
			value = "true"
			if i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
				i++
				value = words[i]
			}
		}
		all = append(all, flag{name, value})
	}
	return all, true
}

// named returns the flags with a name.
func named(all []flag, name string) []flag {
	return slices.DeleteFunc(slices.Clone(all), func(f flag) bool { return f.name != name })
}

// perMachineFlag matches names of flags whose value depends on the machine.
var perMachineFlag = regexp.MustCompile(`^(advertise-address|secure-port|name|data-dir|initial-.+|force-new-cluster)$`)

// isIncompatible reports whether the rebuilt machine would not work with a flag. With --wal-dir, etcd would not use the restored log.
func (f flag) isIncompatible() bool { return f.name == "wal-dir" || f.rejectsProbes() }

// carryFlags adds the flags to the configuration that kubeadm would omit or write with another value.
func (c *component) carryFlags() {
	was, ok := flagsIn(c.name, slices.Concat(c.was.Command, c.was.Args))
	made, _ := flagsIn(c.name, slices.Concat(c.made.Command, c.made.Args))
	if !ok {
		c.lose("command")
		return
	}

	seen := map[string]bool{}
	for _, f := range slices.Concat(was, made) {
		before := named(was, f.name)
		if seen[f.name] || perMachineFlag.MatchString(f.name) || slices.Equal(before, named(made, f.name)) {
			continue
		}
		seen[f.name] = true

		if len(before) == 0 { // kubeadm's configuration can set a flag, but not remove it
			c.lose("no --" + f.name)
			continue
		}
		for c.config.isOld && len(before) > 1 {
			c.lose(before[0].String())
			before = before[1:]
		}

		c.config.dropFlags(func(other flag) bool { return other.name == f.name })
		for _, one := range before {
			c.config.addFlag(one)
			c.keep(one.String())
		}
	}
}

// dropRemoved removes the flags from the configuration that depend on the machine, name a removed machine,
// or are incompatible.
func (c *component) dropRemoved() {
	if c.name == nodesetup.EtcdComponent {
		c.dropVariables()
	}
	c.config.dropFlags(func(f flag) bool {
		if perMachineFlag.MatchString(f.name) {
			return true
		}
		drop := f.isIncompatible() || c.isRemoved(f.value)
		if drop {
			c.revoke(f.String())
		}
		return drop
	})
}

// dropVariables removes the variables from the configuration that etcd takes for flags which dropRemoved would remove.
func (c *component) dropVariables() {
	if c.config.items("extraEnvs") == nil {
		return
	}
	c.config.fields["extraEnvs"] = slices.DeleteFunc(c.config.items("extraEnvs"), func(item any) bool {
		fields, _ := item.(map[string]any)
		name, _ := fields["name"].(string)
		value, _ := fields["value"].(string)
		rest, isFlag := strings.CutPrefix(name, "ETCD_")
		f := flag{strings.ReplaceAll(strings.ToLower(rest), "_", "-"), value}
		if !isFlag {
			return false
		}

		drop := perMachineFlag.MatchString(f.name) || f.isIncompatible() || c.isRemoved(value)
		if drop {
			c.revoke(name + "=" + value)
		}
		return drop
	})
}

// ConfiguredFlag returns the value of a component's flag in a ClusterConfiguration, "" if it is not set.
func ConfiguredFlag(config map[string]any, component, name string) (value string) {
	newSection(config, component).dropFlags(func(f flag) bool {
		if f.name == name {
			value = f.value
		}
		return false
	})
	return value
}
