package kubediff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Op is the effect that a restore of the snapshot would have on an object.
type Op string

// The operations.
const (
	Restore Op = "restore" // the object exists only in the snapshot
	Remove  Op = "remove"  // the object exists only in the other state
	Alter   Op = "change"  // the object exists in both states and differs
)

// Change describes the effect of a restore on one object.
type Change struct {
	Op
	kubeobject.Path
	Key string // in etcd; "" if the other state was read through an API server

	Noise bool // the object changes all the time, so that restoring it makes no difference

	Fields []Field // the differences, if Options.Fields is set
	Err    error   // why the differences are not known

	LoadBalancer bool  // it is a Service with an external load balancer
	Volume       Field // for a claim with another volume, both names; otherwise zero
}

// Options select the objects to compare.
type Options struct {
	Wanted func(kubeobject.Path) bool // the objects to compare; nil: all
	Fields bool                       // fill in Change.Fields
	Noise  bool                       // also compare the content of objects that change all the time
	Secret bool                       // Change.Fields may contain the data of Secrets
	Spec   bool                       // mark differences as noise unless users have written them
	Made   bool                       // with Spec: do not mark objects as noise because a controller has created them

	Foreign bool // also compare the keys of other programs

	// Unlike Wanted, these fields also limit what is read from a running cluster.
	Resources []schema.GroupResource // empty: all
	Namespace string                 // "": all; otherwise, objects without a namespace are only compared if Resources names them
}

func (o Options) wants(p kubeobject.Path) bool {
	if p.Foreign {
		return o.Foreign
	}
	return o.selects(p) && (o.Wanted == nil || o.Wanted(p))
}

// selects reports whether Resources and Namespace select an object.
func (o Options) selects(p kubeobject.Path) bool {
	inNamespace := o.Namespace == "" || p.Namespace == o.Namespace
	if len(o.Resources) == 0 {
		return inNamespace
	}
	return slices.Contains(o.Resources, p.Resource) && (inNamespace || p.Namespace == "")
}

// NextKey returns the next key that Resources and Namespace may select, if they do not select this entry. Otherwise it returns "".
func (o Options) NextKey(e kubeobject.Entry) string {
	if e.Foreign || o.selects(e.Path) {
		return ""
	}
	dir, end := e.Dir()
	if first := dir + o.Namespace + "/"; e.Namespace != "" && e.Key < first && o.selects(kubeobject.Path{Resource: e.Resource, Namespace: o.Namespace}) {
		return first
	}
	return end
}

// Tally counts changes by resource.
type Tally struct {
	byResource map[schema.GroupResource]*Counts
	balancers  int
	moved      []Change // claims with another volume
}

// Counts are the changes of one resource.
type Counts struct {
	Resource schema.GroupResource
	Restore  int
	Remove   int
	Alter    int
	Noise    int // not included in the other counts
}

// Add counts a change.
func (t *Tally) Add(c Change) {
	if t.byResource == nil {
		t.byResource = map[schema.GroupResource]*Counts{}
	}
	n := t.byResource[c.Resource]
	if n == nil {
		n = &Counts{Resource: c.Resource}
		t.byResource[c.Resource] = n
	}

	switch {
	case c.Noise:
		n.Noise++
	case c.Op == Restore:
		n.Restore++
	case c.Op == Remove:
		n.Remove++
	default:
		n.Alter++
	}

	if c.LoadBalancer && !c.Noise {
		t.balancers++
	}
	if c.Volume.Path != "" {
		t.moved = append(t.moved, Change{Path: c.Path, Volume: c.Volume})
	}
}

// Resources returns the counts, sorted by resource.
func (t *Tally) Resources() (list []Counts) {
	for _, n := range t.byResource {
		list = append(list, *n)
	}
	slices.SortFunc(list, func(a, b Counts) int { return strings.Compare(a.Resource.String(), b.Resource.String()) })
	return list
}

// Total returns the sum of all counts.
func (t *Tally) Total() (sum Counts) {
	for _, n := range t.byResource {
		sum.Restore += n.Restore
		sum.Remove += n.Remove
		sum.Alter += n.Alter
		sum.Noise += n.Noise
	}
	return sum
}

// Warnings returns texts about things outside of etcd that a restore cannot bring back, such as storage and
// machines.
func (t *Tally) Warnings() (list []string) {
	of := func(group, resource string) Counts {
		if n := t.byResource[schema.GroupResource{Group: group, Resource: resource}]; n != nil {
			return *n
		}
		return Counts{}
	}

	warn := func(n int, what, text string) {
		if n > 0 {
			if n > 1 {
				what += "s"
			}
			list = append(list, fmt.Sprintf("%d %s: %s", n, what, text))
		}
	}

	volumes := of("", "persistentvolumes")
	nodes := of("", "nodes")
	requests := of("certificates.k8s.io", "certificatesigningrequests")
	warn(volumes.Restore+volumes.Remove+volumes.Alter, "PersistentVolume", "the storage itself does not change: deleted data does not come back, and storage created since has no PersistentVolume")
	warn(nodes.Restore, "Node", "restored even if the machine no longer exists: delete the Node in that case")
	warn(nodes.Remove, "Node", "missing in the snapshot: a restore recreates it from the cluster's previous data if that can be read; otherwise, restart its kubelet")
	warn(requests.Restore+requests.Remove+requests.Alter, "CertificateSigningRequest", "signed certificates stay valid, even if a restore removes or changes the request")
	warn(t.balancers, "LoadBalancer Service", "the external load balancer may no longer exist, or may remain without a Service")

	for _, c := range t.moved {
		list = append(list, fmt.Sprintf("the PVC %s/%s has the volume %s now, but %s in the snapshot", c.Namespace, c.Name, cmp.Or(c.Volume.Was, "(none)"), cmp.Or(c.Volume.Will, "(none)")))
	}
	return list
}
