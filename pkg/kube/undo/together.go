package undo

import (
	"context"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// kin lists the objects of a snapshot by the object or release with which they are deleted.
type kin struct {
	owned       map[types.UID][]kubeobject.Path
	within      map[string][]kubeobject.Path // by namespace
	claims      map[string][]kubeobject.Path // by namespace
	released    map[release][]kubeobject.Path
	records     map[release][]kubeobject.Path // Helm's records of each release
	undecodable map[string][]kubeobject.Path  // by namespace; their owners are unknown

	finalized  map[schema.GroupResource]bool // resources with an object that has the finalizer of an operator
	unreadPods map[string]bool               // namespaces whose pods readPods has yet to add
}

// readKin reads the metadata of all objects except pods, once.
func (g *gatherer) readKin(ctx context.Context) error {
	if g.kin != nil {
		return nil
	}

	k := &kin{
		owned: map[types.UID][]kubeobject.Path{}, within: map[string][]kubeobject.Path{}, claims: map[string][]kubeobject.Path{},
		undecodable: map[string][]kubeobject.Path{},
		released:    map[release][]kubeobject.Path{}, records: map[release][]kubeobject.Path{},
		finalized: map[schema.GroupResource]bool{}, unreadPods: map[string]bool{},
	}

	for e := range g.from.Index.All() {
		if err := ctx.Err(); err != nil {
			return err
		}
		if e.Foreign || isFleeting(e.Resource) {
			continue
		}

		k.within[e.Namespace] = append(k.within[e.Namespace], e.Path)
		if e.Resource.String() == claimResource {
			k.claims[e.Namespace] = append(k.claims[e.Namespace], e.Path)
		}
		if r, _, is := recordOf(e.Path); is {
			k.records[r] = append(k.records[r], e.Path)
		}
		if e.Resource.String() == "pods" {
			k.unreadPods[e.Namespace] = true
		} else if err := k.add(g.from, e); err != nil {
			return err
		}
	}

	g.kin = k
	return nil
}

// add reads the metadata of an object.
func (k *kin) add(s Snapshot, e kubeobject.Entry) error {
	m, err := s.Index.Metadata(e)
	if err := ofDatabase(err); err != nil {
		return err
	}
	if err != nil {
		k.undecodable[e.Namespace] = append(k.undecodable[e.Namespace], e.Path)
		return nil
	}

	if slices.ContainsFunc(m.Finalizers, isOfOperator) {
		k.finalized[e.Resource] = true
	}
	for _, ref := range m.OwnerReferences {
		k.owned[ref.UID] = append(k.owned[ref.UID], e.Path)
	}
	if account := types.UID(m.Annotations[corev1.ServiceAccountUIDKey]); account != "" { // the token controller deletes it with its account
		k.owned[account] = append(k.owned[account], e.Path)
	}
	if r, is := releaseOf(m.Annotations); is && len(m.OwnerReferences) == 0 { // a ReplicaSet copies the annotations
		k.released[r] = append(k.released[r], e.Path)
	}
	return nil
}

// readPods adds the pods that an object may own to the kin.
func (g *gatherer) readPods(ctx context.Context, owner kubeobject.Path) error {
	if err := g.readKin(ctx); err != nil {
		return err
	}

	namespaces := []string{owner.Namespace}
	if owner.Namespace == "" && g.from.isCustom(owner.Resource) {
		namespaces = slices.Sorted(maps.Keys(g.kin.unreadPods))
	}

	for _, namespace := range namespaces {
		if !g.kin.unreadPods[namespace] {
			continue
		}
		delete(g.kin.unreadPods, namespace)
		for _, path := range g.kin.within[namespace] {
			if path.Resource.String() != "pods" {
				continue
			}
			e, found := g.from.find(path)
			if !found {
				continue
			}

			if err := ctx.Err(); err != nil {
				return err
			}
			if err := g.kin.add(g.from, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// isCustom reports whether the snapshot has a CRD for a resource.
func (s Snapshot) isCustom(r schema.GroupResource) bool {
	_, found := s.find(pathOf(crdResource, "", r.String()))
	return found
}

// isFleeting reports whether no object of a resource is ever restored.
func isFleeting(r schema.GroupResource) bool {
	return kubeobject.Unserved(r) || r.String() == "events" || r.String() == "leases.coordination.k8s.io"
}

// addDependents adds the objects that Kubernetes deletes with an item: those that it owns, the objects of a CRD,
// and the Endpoints of a Service.
func (g *gatherer) addDependents(ctx context.Context, i *Item) error {
	if err := g.readPods(ctx, i.Path); err != nil {
		return err
	}

	paths := g.kin.owned[i.was]
	if i.isA(crdResource) {
		paths = slices.Concat(paths, g.content(i))
	}
	if i.isA("services") { // also those that a user has written
		paths = append(slices.Clone(paths), pathOf("endpoints", i.Namespace, i.Name))
	}

	for _, path := range paths {
		known := g.byPath[path]
		d, err := g.add(ctx, path, false)
		if err != nil {
			return err
		}
		if d != nil && (known == nil || d.Needed) {
			d.Needed = false
			d.Dependent = true
			d.anew = append(d.anew, "it belongs to "+i.Resource.String()+"/"+i.Name)
		}
	}
	return nil
}

// content returns the objects in a namespace or of a CRD. It returns none for other items.
func (g *gatherer) content(home *Item) (paths []kubeobject.Path) {
	switch {
	case home.isA(crdResource):
		for e := range g.from.Index.Of(schema.ParseGroupResource(home.Name)) {
			paths = append(paths, e.Path)
		}
	case home.isA("namespaces"):
		return g.kin.within[home.Name]
	}
	return paths
}

// namedClaims returns the claims that have the name of a custom resource in their names. Many operators create claims
// or StatefulSets without an owner, and delete them in a finalizer.
func (g *gatherer) namedClaims(i *Item) (paths []kubeobject.Path) {
	for _, path := range g.kin.claims[i.Namespace] {
		if strings.Contains("-"+path.Name+"-", "-"+i.Name+"-") {
			paths = append(paths, path)
		}
	}
	return paths
}
