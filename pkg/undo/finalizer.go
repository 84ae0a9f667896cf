package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
)

// isOfCollector reports whether the garbage collector removes a finalizer.
func isOfCollector(finalizer string) bool {
	return finalizer == metav1.FinalizerDeleteDependents || finalizer == metav1.FinalizerOrphanDependents
}

// isOfOperator reports whether the controller of a finalizer is not part of the control plane, so that it can have been
// deleted, too.
func isOfOperator(finalizer string) bool {
	domain, _, _ := strings.Cut(finalizer, "/")
	return !isOfCollector(finalizer) && !slices.Contains([]string{
		"kubernetes.io", "batch.kubernetes.io", "service.kubernetes.io", "resource.kubernetes.io", "networking.k8s.io",
		"customresourcecleanup.apiextensions.k8s.io",
	}, domain)
}

// finalizers returns the finalizers of operators for which the deletion waits, as text, or "". Those of a retained
// volume do not count, because they destroy nothing.
func (d deletion) finalizers() string {
	if d.Resource.String() == volumeResource && isRetained(d.live) {
		return ""
	}
	names := slices.DeleteFunc(d.live.GetFinalizers(), func(f string) bool { return !isOfOperator(f) })
	return strings.Join(names, ", ")
}

// scope is the objects of a resource in a namespace, or in all namespaces if that is "".
type scope struct {
	resource  schema.GroupResource
	namespace string
}

// finalizerSearch finds the deletions that wait for an operator.
type finalizerSearch struct {
	*gatherer
	resources []schema.GroupResource // the resources to search; nil until they are needed
	found     map[scope][]deletion
	unknown   []string // the scopes that cannot be listed, with the reason
}

// checkFinalizers fails the items whose deletion waits for an operator, and the items that would let an operator
// complete a deletion. It returns these deletions.
func (g *gatherer) checkFinalizers(ctx context.Context) ([]deletion, error) {
	grants, err := g.grants()
	if err != nil {
		return nil, err
	}
	s := &finalizerSearch{gatherer: g, found: map[scope][]deletion{}}
	blocking := map[kubeobject.Path]deletion{}
	for _, i := range only(g.Items, (*Item).puts) {
		deletions, err := s.check(ctx, i, grants)
		if err != nil {
			return nil, err
		}
		for _, d := range deletions {
			blocking[d.Path] = d
		}
	}
	if len(s.unknown) > 0 {
		g.warn("it is unknown whether objects wait for a finalizer, so that a restored controller would complete "+
			"their deletion, because resources cannot be listed (%d), such as %s", len(s.unknown), s.unknown[0])
	}
	all := slices.Collect(maps.Values(blocking))
	slices.SortFunc(all, func(a, b deletion) int { return cmp.Compare(a.String(), b.String()) })
	return all, g.adviseRemoval(ctx, all)
}

// check fails an item if deletions block it, and returns them. The items that it owns must have been checked.
func (s *finalizerSearch) check(ctx context.Context, i *Item, grants []grant) ([]deletion, error) {
	awaited, err := s.awaitedBy(ctx, i)
	if err != nil {
		return nil, err
	}
	if len(awaited) > 0 {
		i.fail(fmt.Sprintf("it is being deleted, which waits for the finalizer %s of %s",
			awaited[0].finalizers(), awaited[0]))
	}
	for _, owned := range i.owned {
		if i.Action == Create && i.step >= custom { // its controller would create them
			i.completes = append(i.completes, owned.completes...)
		}
	}
	account := i.account()
	for _, g := range grants {
		if !g.enabledBy(i, account) {
			continue
		}
		found, err := s.search(ctx, g.binding.Namespace, g.allows)
		if err != nil {
			return nil, err
		}
		i.completes = append(i.completes, found...)
	}
	if len(i.completes) > 0 && i.puts() {
		i.fail(fmt.Sprintf("it is held back, because it may let a controller complete the deletion of %s, "+
			"which waits for the finalizer %s", i.completes[0], i.completes[0].finalizers()))
	}
	return append(awaited, i.completes...), nil
}

// awaitedBy returns the deletions that have to end before an item can be created: its own, and those of its content.
func (s *finalizerSearch) awaitedBy(ctx context.Context, i *Item) (awaited []deletion, err error) {
	switch {
	case i.ending == nil:
		return nil, nil
	case i.isA("namespaces"):
		awaited, err = s.search(ctx, i.Name, func(schema.GroupResource) bool { return true })
	case i.isA(crdResource):
		awaited, err = s.search(ctx, "", func(r schema.GroupResource) bool { return r.String() == i.Name })
	}
	if own := (deletion{i.Path, i.ending}); own.finalizers() != "" {
		awaited = append(awaited, own)
	}
	return awaited, err
}

// search returns the waiting deletions of some resources in a namespace, or in all namespaces if that is "".
func (s *finalizerSearch) search(ctx context.Context, namespace string, wanted func(schema.GroupResource) bool,
) (all []deletion, err error) {
	if err := s.findResources(ctx); err != nil {
		return nil, err
	}
	for _, r := range s.resources {
		if !wanted(r) {
			continue
		}
		at := scope{r, namespace}
		if _, known := s.found[at]; !known {
			if s.found[at], err = s.list(ctx, at); err != nil {
				return nil, err
			}
		}
		all = append(all, s.found[at]...)
	}
	return all, nil
}

// findResources sets the resources to search, because listing everything would take too long: those with finalizers of
// operators in the snapshot or in the plan, custom resources that are in use, and those whose CRD is being deleted.
func (s *finalizerSearch) findResources(ctx context.Context) error {
	if s.resources != nil {
		return nil
	}
	if err := s.readKin(ctx); err != nil {
		return err
	}
	wanted := maps.Clone(s.kin.finalized)
	for _, i := range only(s.Items, func(i *Item) bool { return i.ending != nil }) {
		if (deletion{i.Path, i.ending}).finalizers() != "" {
			wanted[i.Resource] = true
		}
	}
	for _, u := range s.from.Index.Usage {
		if _, isCustom := s.from.find(pathOf(crdResource, "", u.Resource.String())); isCustom {
			wanted[u.Resource] = true
		}
	}
	crds, err := s.cluster.crds(ctx) // a user who may not list them still gets the resources of the snapshot
	for _, crd := range crds {
		if crd.GetDeletionTimestamp() != nil {
			wanted[schema.ParseGroupResource(crd.GetName())] = true
		}
	}
	s.resources = slices.AppendSeq([]schema.GroupResource{}, maps.Keys(wanted))
	slices.SortFunc(s.resources, func(a, b schema.GroupResource) int { return cmp.Compare(a.String(), b.String()) })
	return ofConnection(err)
}

// list returns the waiting deletions in a scope. If it cannot be listed, they are only those of the plan's items.
func (s *finalizerSearch) list(ctx context.Context, at scope) (found []deletion, err error) {
	add := func(o *unstructured.Unstructured) {
		d := deletion{kubeobject.Path{Resource: at.resource, Namespace: o.GetNamespace(), Name: o.GetName()}, o}
		inScope := at.namespace == "" || at.namespace == d.Namespace
		if inScope && o.GetDeletionTimestamp() != nil && d.finalizers() != "" {
			found = append(found, d)
		}
	}
	kind := s.cluster.kindOf(&Item{Path: kubeobject.Path{Resource: at.resource}})
	err = s.cluster.visit(ctx, shelf{kind, at.namespace}, add)
	if isAnswer(err) && !errors.Is(err, errNotServed) && !apierrors.IsNotFound(err) {
		s.unknown = append(s.unknown, at.resource.String()+": "+reason(err))
		for _, i := range only(s.Items, func(i *Item) bool { return i.ending != nil && i.Resource == at.resource }) {
			add(i.ending)
		}
	}
	return found, ofConnection(err)
}

// adviseRemoval adds the commands that end deletions without their operators, and warns of the consequences.
func (g *gatherer) adviseRemoval(ctx context.Context, deletions []deletion) error {
	if len(deletions) == 0 {
		return nil
	}
	if err := g.readKin(ctx); err != nil {
		return err
	}
	g.warn("objects wait for a finalizer (%d), such as %s for %s. Its controller may delete all that they manage: "+
		"do not start it, and stop it if it runs. Removing the finalizer ends the deletion without that cleanup",
		len(deletions), deletions[0], deletions[0].finalizers())
	var others []string
	for _, d := range deletions {
		i := g.byPath[d.Path]
		if i == nil || i.Action == Leave || i.object == nil {
			others = append(others, d.String())
		}
		finalizers := d.live.GetFinalizers()
		if g.mayOwn(d) && !g.isEnding(d.Namespace) {
			g.unblock(kubectl("delete", d.Path, "--cascade=orphan", "--wait=false"))
			finalizers = slices.DeleteFunc(finalizers, isOfCollector) // that command moves them to the end
		}
		g.unblock(kubectl("patch", d.Path, "--type=json", "-p", removalPatch(finalizers)))
	}
	if len(others) > 0 {
		g.warn("objects that this command does not restore (%d) disappear with their finalizers. "+
			"Select them too, or save them first: %s", len(others), cut(strings.Join(others, " "), 300))
	}
	return nil
}

// mayOwn reports whether the garbage collector may delete other objects after a deletion has ended. It is only false if
// the snapshot contains the same object, and nothing that it owns.
func (g *gatherer) mayOwn(d deletion) bool {
	e, found := g.from.find(d.Path)
	if !found {
		return true
	}
	m, err := g.from.Index.Metadata(e)
	return err != nil || m.UID != d.live.GetUID() || len(g.kin.owned[m.UID])+len(g.kin.unread[d.Namespace]) > 0
}

// removalPatch returns a JSON patch that removes the finalizers of operators. It fails if their positions have changed.
func removalPatch(finalizers []string) string {
	var operations []string
	for n, f := range slices.Backward(finalizers) {
		if isOfOperator(f) {
			const form = `{"op":"test","path":%[1]q,"value":%[2]q},{"op":"remove","path":%[1]q}`
			operations = append(operations, fmt.Sprintf(form, fmt.Sprint("/metadata/finalizers/", n), f))
		}
	}
	return "[" + strings.Join(operations, ",") + "]"
}
