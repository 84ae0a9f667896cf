package undo

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Plan contains the actions for all objects, in the order in which they are carried out.
type Plan struct {
	Items    []*Item
	Warnings []string // warnings that concern all objects

	// Omitted contains objects that were deleted together with the items, and are not restored. A selection of the
	// paths in Origins restores them. There, a path without a name stands for all objects of its resource.
	Omitted, Origins []kubeobject.Path

	// Undecodable contains missing objects that cannot be read from the snapshot, and may belong to the items.
	Undecodable []*Item

	// Doomed contains the volumes whose data a deletion in progress destroys, unless they are retained first.
	Doomed []string
	// Rescue contains kubectl commands that keep the data of VolumeSnapshots, which a deletion in progress destroys.
	Rescue []string
	// Unblock contains kubectl commands that remove the obstacles of items. It is empty while data is in danger.
	Unblock []string
	// Afterwards contains kubectl commands that revert the temporary changes of Unblock.
	Afterwards []string
	// Stuck is true if a deletion has an obstacle that Unblock does not remove, so that waiting is of no use.
	Stuck bool
	// Volumes contains volumes that are being deleted, and that have to be selected to be restored after that.
	Volumes []kubeobject.Path

	cluster *Cluster
	force   bool
	byPath  map[kubeobject.Path]*Item

	advised   map[string]bool // the commands, warnings and probes so far
	bypasses  int             // number of commands at the beginning of Unblock that the others depend on
	dangers   int             // number of warnings at the beginning of Warnings that concern obstacles
	unchecked bool            // it is unknown whether a deletion in progress destroys a volume
}

// Count returns the number of items with an action.
func (p *Plan) Count(a Action) (n int) {
	for _, i := range p.Items {
		if i.Action == a {
			n++
		}
	}
	return n
}

// Plan determines an action for each selected object, without changing the cluster. With force, existing
// objects that differ are replaced. Errors that concern one object are in its item. Plan only returns an
// error if it cannot read the snapshot or reach the API server, or if the snapshot may be from another cluster.
// It calls tell with the number of objects that have been checked, and the total.
func (c *Cluster) Plan(ctx context.Context, s Snapshot, want Selection, force bool, tell func(done, total int)) (*Plan, error) {
	items, err := s.choose(ctx, want)
	if err != nil {
		return nil, err
	}
	return c.plan(ctx, s, items, force, tell)
}

func (c *Cluster) plan(ctx context.Context, s Snapshot, selected []*Item, force bool, tell func(done, total int)) (*Plan, error) {
	if err := c.learn(); err != nil {
		return nil, err
	}

	originErr := c.checkOrigin(ctx, s)
	if originErr != nil && !errors.Is(originErr, undosource.ErrUnknownCluster) {
		return nil, originErr
	}

	p := &Plan{cluster: c, force: force, byPath: map[kubeobject.Path]*Item{}, advised: map[string]bool{}}
	c.names = s.Names
	g := &gatherer{Plan: p, from: s}
	if err := g.gather(ctx, selected, tell); err != nil {
		return nil, err
	}

	if err := p.link(ctx); err != nil {
		return nil, err
	}
	checkOwners(p.Items)
	g.unseen = only(p.Items, func(i *Item) bool { return i.unseen != nil })
	p.dropUnneeded()

	if err := each(ctx, only(p.Items, (*Item).active), nil, p.prepare); err != nil {
		return nil, err
	}
	p.Items = slices.DeleteFunc(p.Items, func(i *Item) bool { return i.Needed && (i.Action == Same || i.Action == Leave) })
	sort(p.Items)
	// A dry run would already send the objects. If all items have failed, their reasons help the user more.
	if originErr != nil && slices.ContainsFunc(p.Items, (*Item).active) {
		return nil, originErr
	}

	if err := g.checkFields(); err != nil {
		return nil, err
	}
	if err := g.checkDeletions(ctx); err != nil {
		return nil, err
	}
	if err := p.rehearse(ctx, tell); err != nil {
		return nil, err
	}
	if err := p.explainFailures(ctx); err != nil {
		return nil, err
	}

	if err := g.findOmitted(ctx); err != nil {
		return nil, err
	}
	g.warnOfUnseen()
	p.Warnings = append(p.Warnings, revertWarnings(p.Items)...)
	return p, nil
}

// prepare adapts an item to the current state of the objects that it refers to.
func (p *Plan) prepare(ctx context.Context, i *Item) error {
	if i.Action == Create {
		i.Notes = append(i.Notes, i.anew...)
	}
	switch {
	case i.claim != nil:
		return p.findVolume(ctx, i)
	case i.Action == Create && i.isA("nodes"):
		return p.cluster.findRange(ctx, i)
	case i.Action == Create && i.isA("pods"):
		return p.findNode(ctx, i)
	case i.changesConfiguration():
		i.note("restart the pods that use it, so that they read the restored content")
	}
	return nil
}

// changesConfiguration reports whether an item changes the content of a Secret or a ConfigMap that pods may have read.
func (i *Item) changesConfiguration() bool {
	if !i.patches || isRecord(i.Path) {
		return false
	}
	isContent := func(field string) bool { return !strings.HasPrefix(field, "metadata") }
	return (i.isA("secrets") || i.isA("configmaps")) && slices.ContainsFunc(i.Fields, isContent)
}

// rehearse sends all items to the API server as a dry run, except those that it cannot check yet.
func (p *Plan) rehearse(ctx context.Context, tell func(done, total int)) error {
	p.propagate()
	ready := only(p.Items, func(i *Item) bool {
		if i.puts() {
			i.Untried = p.tooEarly(i)
		}
		return i.puts() && i.Untried == ""
	})
	err := each(ctx, ready, tell, p.try)
	p.propagate()
	return err
}

// tooEarly returns why a dry run of an item cannot succeed before other items have been created. It returns
// "" if it can.
func (p *Plan) tooEarly(i *Item) string {
	switch {
	case p.byPath[i.crd].pending() && i.live == nil:
		return "its CRD does not exist yet"
	case p.byPath[namespaceOf(i.Namespace)].pending() && i.live == nil:
		return "the namespace does not exist yet"
	case i.Ending:
		return "it is still being deleted"
	case (i.isA("pods") || i.Resource.Group == rbacGroup) && slices.ContainsFunc(i.needs, (*Item).pending): // admission looks them up
		return "an object that it needs does not exist yet"
	}
	return ""
}

// propagate applies the consequences of items that have failed or were left out to the other items.
func (p *Plan) propagate() {
	for _, i := range p.Items {
		n := p.byPath[namespaceOf(i.Namespace)]
		namespaceFails := n != nil && n.Action == Fail && (n.live == nil || n.Ending)
		if i.pending() && namespaceFails {
			i.fail("its namespace: " + n.Reason)
		}

		d := p.byPath[i.crd]
		crdFails := d != nil && d.Action == Fail && (d.live == nil || d.Ending)
		if i.pending() && crdFails {
			i.fail("its CRD: " + d.Reason)
		}

		if c := p.byPath[pathOf(contentResource, "", i.content)]; i.pending() && c != nil && c.Action == Fail {
			i.fail("its VolumeSnapshotContent: " + c.Reason)
		}

		p.checkData(i)
	}

	checkOwners(p.Items)
}
