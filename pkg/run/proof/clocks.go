package proof

import (
	"cmp"
	"slices"
	"time"
)

// moment is a time according to the clock of a node.
type moment struct {
	time.Time
	node string
}

// by converts a moment to the clock of n. All nodes were asked at the same time, so their clocks can be
// compared. The clock of a node that was not asked is assumed to be correct.
func (e *evaluation) by(n Facts, m moment) time.Time {
	if i := slices.IndexFunc(e.facts, func(f Facts) bool { return f.isNamed(m.node) }); i >= 0 {
		return m.Add(n.Time.Sub(e.facts[i].Time))
	}
	return m.Time
}

// asked reports whether a node has sent its time.
func (e *evaluation) asked(node string) bool {
	return slices.ContainsFunc(e.facts, func(f Facts) bool { return f.isNamed(node) })
}

// isNamed reports whether the node's member or its Node in Kubernetes has this name.
func (f *Facts) isNamed(name string) bool {
	return f.Node == name || cmp.Or(f.KubeNode, f.Node) == name
}

const compareClocks = "compare the clocks: date -u; then set them, for example: chronyc makestep"

// clocks finds nodes whose clocks differ from the clock of n. That breaks certificates and leases.
func (e *evaluation) clocks(f *finding, n Facts) {
	for _, other := range e.facts {
		behind := n.Time.Sub(other.Time)
		switch {
		case behind > patience:
			f.fail("the clock of %s is %s behind that of %s", other.Node, round(behind), n.Node)
		case -behind > patience:
			f.fail("the clock of %s is %s ahead of that of %s", other.Node, round(-behind), n.Node)
		default:
			continue
		}
		f.next = compareClocks
	}
}
