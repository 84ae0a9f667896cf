package keydiff

import (
	"github.com/etcd-restore/etcd-restore/pkg/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
)

// Summary describes how a restore would change the current objects.
type Summary struct {
	With       string   `json:"with,omitempty"`    // the state with which the snapshot was compared; missing if there was no comparison
	Unknown    string   `json:"unknown,omitempty"` // why the comparison is missing or incomplete
	Resources  []Counts `json:"resources,omitempty"`
	Namespaces []string `json:"removedNamespaces,omitempty"` // they would be removed with all their objects
	Warnings   []string `json:"warnings,omitempty"`
}

// Counts are the numbers of a resource's objects that a restore would bring back, remove and change.
type Counts struct {
	Resource string `json:"resource"`
	Restore  int    `json:"restore"`
	Remove   int    `json:"remove"`
	Change   int    `json:"change"`
}

// Counter collects changes for a Summary.
type Counter struct {
	tally      kubediff.Tally
	namespaces []string
}

// Add counts a change.
func (c *Counter) Add(change kubediff.Change) {
	c.tally.Add(change)
	if change.Op == kubediff.Remove && isNamespace(change.Path) {
		c.namespaces = append(c.namespaces, change.Name)
	}
}

func isNamespace(p kubeobject.Path) bool { return p.Resource.String() == "namespaces" }

// Summary returns the changes so far, without noise.
func (c *Counter) Summary() *Summary {
	s := &Summary{Namespaces: c.namespaces, Warnings: c.tally.Warnings()}
	for _, r := range c.tally.Resources() {
		if r.Restore+r.Remove+r.Alter > 0 {
			s.Resources = append(s.Resources, Counts{r.Resource.String(), r.Restore, r.Remove, r.Alter})
		}
	}
	return s
}
