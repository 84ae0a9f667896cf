package kubeadm

import (
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// EncryptionFlag is the API server's flag for its encryption configuration.
const EncryptionFlag = "encryption-provider-config"

const (
	enablePlugins  = "enable-admission-plugins"
	disablePlugins = "disable-admission-plugins"
)

// Safeguards contains the settings of an API server for encryption, audit and admission.
type Safeguards struct {
	Encryption string   `json:"encryption,omitempty"` // path on the node of the encryption configuration
	Flags      []string `json:"flags,omitempty"`      // for audit and admission, as --name=value, with one for each plugin
}

// SafeguardsOf returns the settings in the manifest of an API server. It also reads a command with a mistake.
func SafeguardsOf(m *staticpod.Manifest) Safeguards {
	c, err := m.Program(nodesetup.APIServerComponent)
	if err != nil {
		return Safeguards{}
	}

	s := SafeguardsIn(words(c))
	if host, err := m.HostPath(c, s.Encryption); err == nil {
		s.Encryption = host
	}
	return s
}

// SafeguardsIn returns the settings among some words. It assumes that files have the same paths on the node.
func SafeguardsIn(words []string) (s Safeguards) {
	flags, _ := flagsIn(nodesetup.APIServerComponent, append([]string{nodesetup.APIServerComponent}, words...)) // it begins with the program
	for _, f := range flags {
		f.name = strings.ReplaceAll(f.name, "_", "-") // the API server accepts both
		switch {
		case f.name == EncryptionFlag:
			s.Encryption = f.value
		case f.name == enablePlugins, f.name == disablePlugins:
			for plugin := range strings.FieldsFuncSeq(f.value, func(r rune) bool { return r == ',' }) {
				s.Flags = append(s.Flags, flag{f.name, plugin}.String())
			}
		case strings.HasPrefix(f.name, "audit-"), strings.HasPrefix(f.name, "admission-control"):
			s.Flags = append(s.Flags, f.String())
		}
	}
	return s
}

// LostIn returns how next has less audit or admission than s: the flags that it lacks, and those with which it disables more plugins.
func (s Safeguards) LostIn(next Safeguards) (removed, added []string) {
	disables := func(word string) bool { return strings.HasPrefix(word, "--"+disablePlugins+"=") }
	for _, word := range s.Flags {
		if !disables(word) && !slices.Contains(next.Flags, word) {
			removed = append(removed, word)
		}
	}
	for _, word := range next.Flags {
		if disables(word) && !slices.Contains(s.Flags, word) {
			added = append(added, word)
		}
	}
	return removed, added
}
