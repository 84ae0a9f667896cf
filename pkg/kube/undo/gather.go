package undo

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// gatherer adds the items to a plan: the selected objects, those that belong to them, and those that they need.
type gatherer struct {
	*Plan
	from   Snapshot
	fresh  []*Item // items that are not yet compared with the cluster
	unseen []*Item // related objects that the cluster does not show to this user
	kin    *kin    // nil until it is needed
}

// gather adds the selected items and their relatives, and compares all with the cluster.
func (g *gatherer) gather(ctx context.Context, selected []*Item, tell func(done, total int)) error {
	for _, i := range selected {
		g.byPath[i.Path] = i
	}

	for g.fresh = selected; len(g.fresh) > 0; {
		for _, i := range only(g.fresh, func(i *Item) bool { return i.Action != Leave }) {
			if err := g.need(ctx, i, namespaceOf(i.Namespace), i.crd); err != nil {
				return err
			}
		}

		wave := g.fresh
		g.Items = append(g.Items, wave...)
		g.fresh = nil
		if err := g.cluster.inspect(ctx, wave, g.force, tell); err != nil {
			return err
		}

		for _, i := range wave {
			if i.live != nil && i.live.GetDeletionTimestamp() != nil {
				i.ending = i.live
			}
			if i.Ending && i.object != nil && i.change == nil {
				i.again()
			}
		}

		for _, i := range wave {
			if err := g.follow(ctx, i); err != nil {
				return err
			}
		}
	}

	g.Items = slices.DeleteFunc(g.Items, func(i *Item) bool { return i.selector != nil && i.Action == Leave })
	warnings, err := g.checkReleases(ctx)
	g.Warnings = append(g.Warnings, warnings...)
	return err
}

// follow adds the relatives of an item that has been compared with the cluster.
func (g *gatherer) follow(ctx context.Context, i *Item) error {
	if i.object == nil || !i.active() {
		return nil
	}
	if i.change == nil && slices.ContainsFunc(i.needs, func(home *Item) bool { return home.Ending }) {
		i.again() // it still exists, but not for long
	}

	if err := g.checkFinished(ctx, i); err != nil {
		return err
	}
	if !i.active() {
		return nil
	}

	g.planStatus(i)
	if i.change == nil && !i.Needed && i.deleted() && i.Action != Conflict {
		if err := g.addDependents(ctx, i); err != nil {
			return err
		}
		if err := g.needRecords(ctx, i); err != nil {
			return err
		}
	}

	if !i.wantsNeeds() {
		return nil
	}

	o := i.whole()
	if i.change != nil {
		o = i.change.apply(i.live)
	}
	paths := g.from.needs(i.Path, o)
	if i.crd.Name != "" && i.Action == Create && !i.Needed && !i.holdsSnapshot() {
		paths = append(paths, g.namedClaims(i)...) // addDependents has read the kin
	}
	if i.Action == Conflict { // the object that has replaced it may have other settings, but not other data
		paths = slices.DeleteFunc(paths, func(p kubeobject.Path) bool { return p.Resource.String() != claimResource })
	}
	return g.need(ctx, i, paths...)
}

// wantsNeeds reports whether the objects that an item needs must be restored with it.
func (i *Item) wantsNeeds() bool {
	switch {
	case i.claim != nil:
		return !isBound(i.live) || volumeOf(i.live) != i.claim.volume
	case i.Needed || i.change != nil:
		return i.puts()
	}
	return i.puts() || i.deleted()
}

// add returns the item for an object, and reads it if the plan has none yet. It returns nil if the snapshot does not
// contain the object.
func (g *gatherer) add(ctx context.Context, path kubeobject.Path, needed bool) (*Item, error) {
	if i := g.byPath[path]; i != nil || path.Name == "" {
		return i, nil
	}

	e, found := g.from.find(path)
	if !found {
		return nil, nil
	}
	i, err := g.from.item(ctx, e)
	if err != nil {
		return nil, err
	}

	i.Needed = needed
	g.byPath[path] = i
	g.fresh = append(g.fresh, i)
	return i, nil
}

// need records that an item needs these objects.
func (g *gatherer) need(ctx context.Context, i *Item, paths ...kubeobject.Path) error {
	for _, path := range paths {
		n, err := g.add(ctx, path, true)
		if err != nil {
			return err
		}
		if n == nil || n == i || slices.Contains(i.needs, n) {
			continue
		}

		if n.going && n.live == nil { // a selected one may have been compared with the cluster
			n.revive()
		}
		n.used = n.used || !i.isA("pods")
		i.needs = append(i.needs, n)
	}
	return nil
}

// dropUnneeded leaves out the needed items whose users are not restored after all, and the volumes whose storage was
// deleted.
func (p *Plan) dropUnneeded() {
	kept := map[*Item]bool{}
	var keep func(*Item)
	keep = func(i *Item) {
		if kept[i] {
			return
		}
		kept[i] = true
		for _, n := range slices.Concat(i.needs, i.records) {
			// A mere change of a workload does not depend on the volumes that its claims have now.
			needed := n.live == nil || n.puts() || i.deleted()
			if i.returns() && needed {
				keep(n)
			}
		}
	}

	for _, i := range p.Items {
		if !i.Needed {
			keep(i)
		}
	}

	for _, i := range p.Items {
		useless := i.Action == Create && storageDeleted(i.object)
		if i.Needed && (!kept[i] || useless) {
			i.skip("it is not needed")
		}
	}
}

// returns reports whether the object will exist: through the plan, or through a controller that was deleted, too.
func (i *Item) returns() bool {
	if i.active() {
		return true
	}
	return i.recreated && slices.ContainsFunc(i.owners, func(o owner) bool { return o.item != nil && o.item.deleted() })
}
