package undo

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// candidates are objects outside of the plan that may have been deleted together with its items.
type candidates struct {
	paths  []kubeobject.Path
	origin map[kubeobject.Path]kubeobject.Path // the path to select for each
}

// add adds objects. If origin is zero, each object is its own origin.
func (c *candidates) add(origin kubeobject.Path, paths ...kubeobject.Path) {
	for _, path := range paths {
		if _, known := c.origin[path]; !known {
			c.paths = append(c.paths, path)
			c.origin[path] = origin
		}
	}
}

// findOmitted sets Omitted and Origins. It checks the other objects in the namespaces, CRDs and Helm releases of the
// items, and their owners.
func (g *gatherer) findOmitted(ctx context.Context) error {
	c := &candidates{origin: map[kubeobject.Path]kubeobject.Path{}}
	restored := only(g.Items, func(i *Item) bool { return i.object != nil && i.change == nil && i.returns() && i.deleted() })
	if len(restored) == 0 {
		return nil
	}

	if err := g.readKin(ctx); err != nil {
		return err
	}

	homes := map[*Item]bool{}
	for _, i := range restored {
		for _, home := range []*Item{i, g.byPath[namespaceOf(i.Namespace)], g.byPath[i.crd]} {
			if home == nil || homes[home] || !home.deleted() || home.unseen != nil {
				continue
			}
			homes[home] = true
			origin := home.Path
			if home.isA(crdResource) {
				origin = pathOf(home.Name, "", "")
			}
			c.add(origin, g.content(home)...)
		}
	}

	releases := map[release]bool{}
	for _, i := range restored {
		if r, is := releaseOf(i.object.GetAnnotations()); is && !releases[r] {
			releases[r] = true
			c.add(kubeobject.Path{}, g.kin.released[r]...)
		}
		g.addOwners(c, i)
	}

	for len(c.paths) > 0 {
		if err := g.checkCandidates(ctx, c); err != nil {
			return err
		}
	}

	return g.warnOfUndecodable(ctx, restored, c)
}

func (g *gatherer) addOwners(c *candidates, i *Item) {
	for _, o := range i.owners {
		if e, found := g.from.find(g.from.ownerPath(i.Namespace, o.OwnerReference)); found {
			c.add(kubeobject.Path{}, e.Path)
		}
	}
}

// checkCandidates adds the missing candidates to Omitted. Their owners become the next candidates.
func (g *gatherer) checkCandidates(ctx context.Context, c *candidates) error {
	missing, err := g.missing(ctx, c.paths)
	c.paths = nil
	for _, i := range missing {
		g.addOwners(c, i)
		if i.object != nil && i.isGenerated() && i.claim == nil {
			continue
		}

		origin := c.origin[i.Path]
		if origin == (kubeobject.Path{}) {
			origin = i.Path
		}
		g.Omitted = append(g.Omitted, i.Path)
		if origin == i.Path || !slices.Contains(g.Origins, origin) {
			g.Origins = append(g.Origins, origin)
		}
	}
	return err
}

// isGenerated reports whether the object of an item has a controller, or is not one that users write.
func (i *Item) isGenerated() bool {
	return !kubeobject.IsWritten(i.whole()) || slices.ContainsFunc(i.owners, func(o owner) bool { return o.controls })
}

// missing returns items for those of the objects that the plan does not contain and the cluster does not have.
func (g *gatherer) missing(ctx context.Context, paths []kubeobject.Path) ([]*Item, error) {
	var items []*Item
	for _, path := range paths {
		e, found := g.from.find(path)
		planned := g.byPath[path]
		alreadyPlanned := planned != nil && (!planned.Needed || planned.Action != Leave)
		if !found || alreadyPlanned {
			continue
		}

		if path.Resource.String() == "pods" { // the pods of controllers are many, and are never listed as missing
			if m, err := g.from.Index.Metadata(e); err == nil && metav1.GetControllerOf(m) != nil {
				continue
			}
		}

		i, err := g.from.item(ctx, e)
		if err != nil {
			return nil, err
		}
		if result, _ := g.outcome(ctx, i); i.Action != Leave && result != finished { // it has no error, because kin is read
			items = append(items, i)
		}
	}

	err := g.cluster.read(ctx, items, nil, func(i *Item, live *unstructured.Unstructured, err error) error {
		home := g.byPath[namespaceOf(i.Namespace)]
		exists := live != nil && live.GetDeletionTimestamp() == nil && (home == nil || !home.Ending)
		if err != nil || exists {
			i.unseen = err
			i.skip("it exists, or could not be checked")
		}
		return nil
	})

	g.unseen = append(g.unseen, only(items, func(i *Item) bool { return i.unseen != nil })...)
	return only(items, func(i *Item) bool { return i.Action != Leave }), err
}

// warnOfUndecodable adds a warning about objects that are missing in the cluster, and cannot be decoded from the
// snapshot, for example because they are encrypted. Their owners are unknown, so a restored item in the same namespace
// may have owned them. It skips the candidates in c, all of which must have been checked.
func (g *gatherer) warnOfUndecodable(ctx context.Context, restored []*Item, c *candidates) error {
	for _, i := range restored {
		mayBeOwner := i.step >= custom // custom resources, workloads, and guards such as quotas and autoscalers
		if mayBeOwner {
			c.add(kubeobject.Path{}, g.kin.undecodable[i.Namespace]...)
			delete(g.kin.undecodable, i.Namespace) // add each namespace only once
		}
	}

	missing, err := g.missing(ctx, c.paths)
	g.Undecodable = missing
	if len(missing) > 0 {
		first := missing[0]
		g.Warnings = append(g.Warnings, fmt.Sprintf("it is unknown whether missing objects belong to the selected ones, because they cannot be read (%d), such as %s/%s: %s",
			len(missing), first.Resource, first.Name, first.Reason))
	}
	return err
}

// warnOfUnseen adds a warning about related objects that the API server forbids the user to read, if the plan restores
// any object.
func (g *gatherer) warnOfUnseen() {
	// If the namespace is missing, the API server says so.
	unseen := only(g.unseen, func(i *Item) bool { return i.Path != namespaceOf(i.Name) && apierrors.IsForbidden(i.unseen) })
	if len(unseen) == 0 || !slices.ContainsFunc(g.Items, (*Item).active) {
		return
	}
	var names []string
	for _, i := range unseen {
		names = append(names, i.Resource.String()+"/"+i.Name)
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	g.Warnings = append(g.Warnings, fmt.Sprintf("it is unknown whether related objects are missing, because you lack permission to read them (%d), such as %s",
		len(names), strings.Join(names[:min(3, len(names))], ", ")))
}
