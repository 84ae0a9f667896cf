package undo

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// scope is the objects of a resource in a namespace, or in all namespaces if that is "".
type scope struct {
	resource  schema.GroupResource
	namespace string
}

// listing contains the deletions in a scope that wait for a finalizer or a kubelet. They include those that the deletion
// of a namespace or a CRD has yet to begin.
type listing struct {
	waiting []deletion
	refused error // the answer for the preferred version, if that cannot be listed
	partial bool  // no version can be listed, so waiting only has the items of the plan
}

// search returns the waiting deletions of some resources in a namespace, or in all namespaces if that is "".
func (s *finalizerSearch) search(ctx context.Context, namespace string, wanted func(schema.GroupResource) bool) (all []deletion, err error) {
	var scopes, fresh []scope
	for _, r := range s.cluster.resources {
		if at := (scope{r.GroupResource, namespace}); (r.namespaced || namespace == "") && wanted(at.resource) {
			scopes = append(scopes, at)
			if s.found[at] == nil {
				s.found[at] = new(listing)
				fresh = append(fresh, at)
			}
		}
	}

	if err := each(ctx, fresh, nil, s.list); err != nil {
		return nil, err
	}

	for _, at := range fresh {
		l := s.found[at]
		if l.partial {
			s.unknown = append(s.unknown, at.resource.String()+": "+reason(l.refused))
		}
		if home := s.endingHome(at.resource, at.namespace); l.refused != nil && home != nil && (l.partial || home.isA("namespaces")) {
			if found, err := s.explain(ctx, l.refused.Error(), home.Path); err != nil {
				return nil, err
			} else if found {
				home.block("it is being deleted, and its " + at.resource.String() + " cannot be listed")
			}
		}
	}

	for _, at := range scopes {
		all = append(all, s.found[at].waiting...)
	}
	return all, nil
}

// endingHome returns the namespace or the CRD of some objects if the plan contains it, and it is being deleted.
func (p *Plan) endingHome(r schema.GroupResource, namespace string) *Item {
	for _, home := range []*Item{p.byPath[namespaceOf(namespace)], p.byPath[pathOf(crdResource, "", r.String())]} {
		if home != nil && home.ending != nil {
			return home
		}
	}
	return nil
}

// list fills in the listing of a scope. It tries each version, because only the stored one can be read while a
// conversion webhook is down.
func (s *finalizerSearch) list(ctx context.Context, at scope) error {
	l := s.found[at]
	add := func(o *unstructured.Unstructured) bool {
		ends := o.GetDeletionTimestamp() != nil || s.endingHome(at.resource, o.GetNamespace()) != nil
		if ends && (len(o.GetFinalizers()) > 0 || kubeletOf(o) != "") {
			d := deletionOf(at.resource, o)
			d.versioned = l.refused != nil && at.resource.Group != ""
			l.waiting = append(l.waiting, d)
		}
		return true
	}

	for _, kind := range s.cluster.kindsOf(at.resource) {
		err := s.cluster.visit(ctx, shelf{kind, at.namespace}, add)
		if !isAnswer(err) || apierrors.IsNotFound(err) {
			return ofConnection(err)
		}
		l.waiting = nil
		if l.refused == nil {
			l.refused = err
		}
	}

	l.partial = l.refused != nil
	for _, i := range s.Items {
		if i.ending != nil && i.Resource == at.resource && (at.namespace == "" || at.namespace == i.Namespace) {
			add(i.ending)
		}
	}
	return nil
}

// awaitedBy returns the deletions that have to end before an item can be created: its own, and those of its content or
// of its dependents.
func (s *finalizerSearch) awaitedBy(ctx context.Context, i *Item) (awaited []deletion, err error) {
	stored := func(r schema.GroupResource) bool { return r.Resource != "events" }
	switch {
	case i.ending == nil:
		return nil, nil
	case i.isA("namespaces"):
		awaited, err = s.search(ctx, i.Name, stored)
	case i.isA(crdResource):
		awaited, err = s.search(ctx, "", func(r schema.GroupResource) bool { return r.String() == i.Name })
	case slices.Contains(i.ending.GetFinalizers(), metav1.FinalizerDeleteDependents) && i.Namespace != "" && !s.isEnding(i.Namespace):
		awaited, err = s.search(ctx, i.Namespace, stored)
		awaited = dependentsOf(i.ending.GetUID(), awaited)
	}

	own := deletionOf(i.Resource, i.ending)
	own.node = i.kubelet
	if kinds := s.cluster.kindsOf(i.Resource); i.crd.Name != "" && len(kinds) > 0 {
		own.versioned = kinds[0] != i.ending.GroupVersionKind()
	}
	return append(awaited, own), err
}

// dependentsOf returns the deletions of the objects that an object owns, also indirectly.
func dependentsOf(owner types.UID, all []deletion) (found []deletion) {
	owned := map[types.UID][]deletion{}
	for _, d := range all {
		for _, ref := range d.live.GetOwnerReferences() {
			owned[ref.UID] = append(owned[ref.UID], d)
		}
	}

	for next := []types.UID{owner}; len(next) > 0; next = next[1:] {
		for _, d := range owned[next[0]] {
			found = append(found, d)
			next = append(next, d.live.GetUID())
		}
		delete(owned, next[0])
	}
	return found
}
