package undo

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// isOfCollector reports whether the garbage collector removes a finalizer.
func isOfCollector(finalizer string) bool {
	return finalizer == metav1.FinalizerDeleteDependents || finalizer == metav1.FinalizerOrphanDependents
}

// isOfOperator reports whether the controller of a finalizer is not part of the control plane, so that it can have been
// deleted, too. This includes the controller of load balancers.
func isOfOperator(finalizer string) bool {
	return !isOfCollector(finalizer) && !slices.Contains([]string{
		"kubernetes.io/pvc-protection", "kubernetes.io/pv-protection", "kubernetes.io/vac-protection", "kubernetes.io/pv-controller",
		"batch.kubernetes.io/job-tracking", "resource.kubernetes.io/delete-protection", "networking.k8s.io/service-cidr-finalizer",
		"customresourcecleanup.apiextensions.k8s.io",
	}, finalizer)
}

func (d deletion) waitsForOperator() bool { return d.finalizers() != "" }

// ofOperators returns the deletions that wait for an operator.
func ofOperators(all []deletion) []deletion {
	return slices.DeleteFunc(slices.Clone(all), func(d deletion) bool { return !d.waitsForOperator() })
}

// finalizers returns the finalizers of operators for which the deletion waits, as text, or "". A retained volume's
// finalizers do not count, because they destroy nothing.
func (d deletion) finalizers() string {
	if d.Resource.String() == volumeResource && isRetained(d.live) {
		return ""
	}
	names := slices.DeleteFunc(d.live.GetFinalizers(), func(f string) bool { return !isOfOperator(f) })
	return strings.Join(names, ", ")
}

// finalizerSearch finds the deletions that wait for an operator.
type finalizerSearch struct {
	*gatherer
	finalized map[schema.GroupResource]bool  // the resources of the items that wait for an operator
	granted   map[kubeobject.Path][]deletion // the results of completedWith, by binding
	found     map[scope]*listing
	unknown   []string // the scopes that cannot be listed, with the reason
}

// checkFinalizers fails the items whose deletion waits for an operator, and the items that would let an operator
// complete a deletion. It returns these deletions.
func (g *gatherer) checkFinalizers(ctx context.Context) ([]deletion, error) {
	grants, err := g.grants()
	if err != nil {
		return nil, err
	}

	s := &finalizerSearch{gatherer: g, found: map[scope]*listing{}, granted: map[kubeobject.Path][]deletion{}, finalized: map[schema.GroupResource]bool{}}
	for _, i := range g.Items {
		if i.ending != nil && deletionOf(i.Resource, i.ending).waitsForOperator() {
			s.finalized[i.Resource] = true
		}
	}

	blocking := map[kubeobject.Path]deletion{}
	affected := only(g.Items, func(i *Item) bool {
		awaitsDeletion := i.Ending && i.Action == Fail
		return i.puts() || awaitsDeletion
	})
	for _, i := range affected {
		deletions, err := s.check(ctx, i, grants)
		if err != nil {
			return nil, err
		}
		for _, d := range deletions {
			blocking[d.Path] = d
		}
	}

	if len(s.unknown) > 0 {
		g.warn("it is unknown whether objects are waiting for a finalizer. A restored controller would complete "+
			"their deletion. Some resources cannot be listed (%d), such as %s", len(s.unknown), s.unknown[0])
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
	if err := s.checkStalled(ctx, i, awaited); err != nil {
		return nil, err
	}

	if awaited = ofOperators(awaited); len(awaited) > 0 {
		i.block(fmt.Sprintf("its deletion is waiting for the finalizer %s of %s",
			awaited[0].finalizers(), awaited[0]))
	}

	for _, owned := range i.owned {
		if i.Action == Create && i.step >= custom { // its controller would create them
			i.completes = append(i.completes, owned.completes...)
		}
	}

	account := i.account()
	var hidden, failing []string
	for _, g := range grants {
		if !g.enabledBy(i, account) {
			continue
		}
		found, err := s.completedWith(ctx, g)
		if err != nil {
			return nil, err
		}
		i.completes = append(i.completes, found...)
		forbidden, others := s.unlisted(g)
		hidden = append(hidden, forbidden...)
		failing = append(failing, others...)
	}

	if len(i.completes) > 0 && i.puts() {
		i.fail(fmt.Sprintf("it is held back, because it may let a controller complete the deletion of %s, "+
			"which is waiting for the finalizer %s", i.completes[0], i.completes[0].finalizers()))
	}
	if len(hidden) > 0 && i.puts() {
		i.fail(fmt.Sprintf("it is held back, because it may let a controller complete the deletion of %s, which you may not list. "+
			"Repeat this command as an administrator", slices.Min(hidden)))
	}
	if len(failing) > 0 && i.puts() {
		s.risk(i, fmt.Sprintf("it may let a controller complete the deletion of %s, which cannot be listed", slices.Min(failing)))
	}
	return append(awaited, i.completes...), nil
}

// unlisted returns the searched resources that a controller with a grant may change, and that cannot be listed: those that the
// user may not list, and those whose list fails for another reason.
func (s *finalizerSearch) unlisted(g grant) (forbidden, failing []string) {
	for at, l := range s.found {
		switch {
		case at.namespace != g.binding.Namespace || !g.allows(at.resource) || !l.partial:
		case apierrors.IsForbidden(l.refused):
			forbidden = append(forbidden, at.resource.String())
		default:
			failing = append(failing, at.resource.String())
		}
	}
	return forbidden, failing
}

// completedWith returns the deletions that a controller with a grant may complete. Listing everything would take too
// long, so it searches custom resources, and built-in ones with finalizers of operators in the snapshot or in the plan.
func (s *finalizerSearch) completedWith(ctx context.Context, g grant) ([]deletion, error) {
	if found, known := s.granted[g.binding]; known {
		return found, nil
	}
	if err := s.readKin(ctx); err != nil {
		return nil, err
	}

	found, err := s.search(ctx, g.binding.Namespace, func(r schema.GroupResource) bool {
		allPods := r.String() == "pods" && g.binding.Namespace == ""
		if !g.allows(r) || allPods {
			return false
		}
		builtIn := scheme.Scheme.IsGroupRegistered(r.Group) || r.String() == crdResource || r.String() == apiServiceResource
		return s.kin.finalized[r] || s.finalized[r] || !builtIn
	})
	s.granted[g.binding] = ofOperators(found)
	return s.granted[g.binding], err
}

// adviseRemoval adds the commands that end deletions without their operators, and warns of the consequences.
func (g *gatherer) adviseRemoval(ctx context.Context, deletions []deletion) error {
	if len(deletions) == 0 {
		return nil
	}

	g.warn("objects wait for a finalizer (%d), such as %s for %s. The finalizer's controller may delete everything that these objects manage: "+
		"do not start it, and stop it if it is running. Removing the finalizer completes the deletion without that cleanup",
		len(deletions), deletions[0], deletions[0].finalizers())

	var others []string
	for _, d := range deletions {
		i := g.byPath[d.Path]
		if i == nil || i.Action == Leave || i.object == nil {
			others = append(others, d.String())
		}

		if err := g.readPods(ctx, d.Path); err != nil {
			return err
		}
		finalizers := d.live.GetFinalizers()
		if err := g.probe(ctx, d, removalPatch(finalizers)); err != nil {
			return err
		}

		if g.mayOwn(d) && !g.isEnding(d.Namespace) {
			if err := g.probe(ctx, d, ""); err != nil {
				return err
			}
			g.unblock(kubectl("delete", d.target(), "--cascade=orphan", "--wait=false"))
			finalizers = slices.DeleteFunc(finalizers, isOfCollector) // that command moves them to the end
		}
		g.unblock(kubectl("patch", d.target(), "--type=json", "-p", removalPatch(finalizers)))
	}

	if len(others) > 0 {
		g.warn("objects that this command does not restore (%d) disappear when their finalizers are removed. "+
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
	return err != nil || m.UID != d.live.GetUID() || len(g.kin.owned[m.UID])+len(g.kin.undecodable[d.Namespace]) > 0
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
