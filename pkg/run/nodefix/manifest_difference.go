package nodefix

import (
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// comparison collects how a new manifest differs from several witnesses.
type comparison struct {
	settings   []string // of the new manifest
	safeguards nodesetup.Safeguards

	lines     []string            // with the signs of diff
	witnesses map[string][]string // their names, by line
	weakens   bool                // the manifest has less audit or admission than a witness
}

func newComparison(m *staticpod.Manifest, component string) *comparison {
	return &comparison{settings: imageAndFlags(m, component), safeguards: kubeadm.SafeguardsOf(m), witnesses: map[string][]string{}}
}

func (c *comparison) add(name string, lines ...string) {
	for _, line := range lines {
		if c.witnesses[line] == nil {
			c.lines = append(c.lines, line)
		}
		if !slices.Contains(c.witnesses[line], name) {
			c.witnesses[line] = append(c.witnesses[line], name)
		}
	}
}

// addSafeguards adds the settings for audit and admission that the manifest loses.
func (c *comparison) addSafeguards(w witness) {
	removed, added := w.LostIn(c.safeguards)
	lines := difference(removed, added)
	c.add(w.name, lines...)
	c.weakens = c.weakens || len(lines) > 0
}

// addSettings adds all differences of the image and the flags.
func (c *comparison) addSettings(w witness) {
	if w.settings != nil {
		c.add(w.name, difference(w.settings, c.settings)...)
	}
}

// words returns the differences as text for the user, the removed settings first.
func (c *comparison) words() []string {
	var removed, added []string
	for _, line := range c.lines {
		names := notation.List(c.witnesses[line])
		if strings.HasPrefix(line, "-") {
			removed = append(removed, line+" (in "+names+")")
		} else {
			added = append(added, line+" (not in "+names+")")
		}
	}
	return append(removed, added...)
}
