package kubediff

import (
	"cmp"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// RestoreSummary describes how a restore would change the current objects.
type RestoreSummary struct {
	With       string          `json:"with,omitempty"`    // the state with which the snapshot was compared; missing if there was no comparison
	Unknown    string          `json:"unknown,omitempty"` // why the comparison is missing or incomplete
	Resources  []RestoreCounts `json:"resources,omitempty"`
	Namespaces []string        `json:"removedNamespaces,omitempty"` // they would be removed with all their objects
	Removed    []string        `json:"firstRemoved,omitempty"`      // a few of the objects that would be removed, as RESOURCE/NAMESPACE/NAME
	Warnings   []string        `json:"warnings,omitempty"`

	Routine safety.RoutineNotes `json:"routineWarnings,omitzero"` // the warnings that leave nothing to decide or to do
}

// RestoreCounts are the numbers of a resource's objects that a restore would bring back, remove and change.
type RestoreCounts struct {
	Resource string `json:"resource"`
	Restore  int    `json:"restore"`
	Remove   int    `json:"remove"`
	Change   int    `json:"change"`
}

// RestoreCounter collects changes for a RestoreSummary.
type RestoreCounter struct {
	tally      Tally
	requests   Tally // only CertificateSigningRequests, which come and go without the user
	namespaces []string
	removed    []kubeobject.Path // at most maxRemoved, in the order of byInterest
}

// maxRemoved is the number of removed objects that a RestoreSummary names.
const maxRemoved = 3

// Add counts a change.
func (c *RestoreCounter) Add(change Change) {
	c.tally.Add(change)
	if isRequest(change.Path) {
		c.requests.Add(change)
	}
	if change.Op != Remove {
		return
	}

	if isNamespace(change.Path) {
		c.namespaces = append(c.namespaces, change.Name)
	} else if !change.Noise {
		c.removed = append(c.removed, change.Path)
		slices.SortStableFunc(c.removed, byInterest)
		c.removed = c.removed[:min(len(c.removed), maxRemoved)]
	}
}

// byInterest sorts the objects that controllers usually create after those that users create.
func byInterest(a, b kubeobject.Path) int {
	rank := func(p kubeobject.Path) int {
		derived := []string{"pods", "replicasets.apps", "controllerrevisions.apps", "endpoints", "endpointslices.discovery.k8s.io"}
		inEachNamespace := p.Name == "kube-root-ca.crt" || p.Name == "default" && p.Resource.Resource == "serviceaccounts"
		if inEachNamespace || isRequest(p) || slices.Contains(derived, p.Resource.String()) {
			return 1
		}
		return 0
	}
	return cmp.Compare(rank(a), rank(b))
}

func isRequest(p kubeobject.Path) bool {
	return p.Resource.String() == "certificatesigningrequests.certificates.k8s.io"
}

// nameOf returns RESOURCE/NAMESPACE/NAME, or RESOURCE/NAME for an object without a namespace.
func nameOf(p kubeobject.Path) string {
	if p.Namespace == "" {
		return p.Resource.Resource + "/" + p.Name
	}
	return p.Resource.Resource + "/" + p.Namespace + "/" + p.Name
}

func isNamespace(p kubeobject.Path) bool { return p.Resource.String() == "namespaces" }

// Summary returns the changes so far, without noise.
func (c *RestoreCounter) Summary() *RestoreSummary {
	s := &RestoreSummary{Namespaces: c.namespaces, Warnings: c.tally.Warnings()}
	s.Routine.Always = c.requests.Warnings()
	for _, p := range c.removed {
		s.Removed = append(s.Removed, nameOf(p))
	}
	for _, r := range c.tally.Resources() {
		if r.Restore+r.Remove+r.Alter > 0 {
			s.Resources = append(s.Resources, RestoreCounts{r.Resource.String(), r.Restore, r.Remove, r.Alter})
		}
	}
	return s
}
