package undo

import (
	"context"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// owner is a reference to the owner of an object. checkOwners copies the state of the owner's item into it, so that
// items can be written simultaneously.
type owner struct {
	metav1.OwnerReference
	controls bool      // it is the controller of the object
	item     *Item     // the owner, if the plan contains it
	uid      types.UID // UID of the owner in the cluster; "": it does not exist
	withheld bool      // the reference is not restored
	awaited  bool      // the plan has yet to create it
}

func (o owner) String() string { return o.Kind + " " + o.Name }

// lived reports whether the owner existed in the cluster before the plan was carried out.
func (o owner) lived() bool {
	inPlan := o.item != nil && o.item.live != nil
	outsidePlan := o.item == nil && o.uid != ""
	return inPlan || outsidePlan
}

// link finds the owners of all items, among the items and in the cluster. It plans to add the references that existing
// objects lack: their owners were deleted without them, or an earlier undo was interrupted.
func (p *Plan) link(ctx context.Context) error {
	chosen := map[types.UID]*Item{}
	for _, i := range p.Items {
		if i.was != "" { // the object could be read
			chosen[i.was] = i
		}
	}

	living := map[ownerName]ownerState{}
	for _, i := range only(p.Items, (*Item).active) {
		for n := range i.owners {
			o := &i.owners[n]
			o.item = chosen[o.UID]
			if o.item != nil {
				o.item.owned = append(o.item.owned, i)
				i.refresh(o)
			} else if err := p.cluster.findOwner(ctx, i, o, living); err != nil {
				return err
			}
		}

		if i.live != nil && !i.Needed && i.lacksOwner(i.live) {
			i.planAdoption(p.force)
		}
	}
	return nil
}

type (
	ownerName  struct{ version, kind, namespace, name string }
	ownerState struct {
		uid types.UID
		err error
	}
)

// findOwner looks up an owner that is not in the plan. living contains the earlier results.
func (c *Cluster) findOwner(ctx context.Context, i *Item, o *owner, living map[ownerName]ownerState) error {
	if i.live != nil {
		if n := slices.IndexFunc(i.live.GetOwnerReferences(), o.names); n >= 0 {
			o.uid = i.live.GetOwnerReferences()[n].UID
			return nil
		}
	}

	name := ownerName{o.APIVersion, o.Kind, i.Namespace, o.Name}
	state, known := living[name]
	if !known {
		live, err := c.get(ctx, c.served(schema.FromAPIVersionAndKind(o.APIVersion, o.Kind)), i.Namespace, o.Name)
		if err := ofConnection(err); err != nil {
			return err
		}
		state.err = err
		if live != nil && live.GetDeletionTimestamp() == nil {
			state.uid = live.GetUID()
		}
		living[name] = state
	}

	o.uid = state.uid
	switch {
	case state.err != nil:
		i.note("its owner " + o.String() + " could not be checked: it is restored without this owner")
	case state.uid == "":
		i.note("its owner " + o.String() + " no longer exists: it is restored without this owner")
	}
	return nil
}

// planAdoption sets the action of an existing object that lacks an owner. If neither has been deleted, a user has
// removed the reference.
func (i *Item) planAdoption(force bool) {
	i.Fields = append(i.Fields, "metadata.ownerReferences")
	removed := !i.deleted() && !slices.ContainsFunc(i.owners, func(o owner) bool { return o.awaited || o.uid != o.UID })
	switch {
	case i.Action != Same:
	case removed && !force:
		i.Action = Conflict
	default:
		i.Action = Replace
	}
}

// refresh copies the state of an owner's item into the reference.
func (i *Item) refresh(o *owner) {
	o.uid = o.item.is
	o.awaited = o.item.is == "" && o.item.Action == Create
	if o.item.Ending && !o.item.Done { // the garbage collector would delete this owner's dependents
		o.uid = ""
	}
	i.awaitStatus(o)
}

// checkOwners sets the actions of items that depend on the actions of their owners.
func checkOwners(items []*Item) {
	checked := map[*Item]bool{}
	var check func(*Item)
	check = func(i *Item) {
		if checked[i] {
			return
		}
		checked[i] = true // set before the recursion, because owners may refer to each other in a circle
		for n := range i.owners {
			if o := &i.owners[n]; o.item != nil {
				check(o.item)
				i.refresh(o)
			}
		}

		if i.puts() || i.Action == Conflict {
			i.followOwners()
		}
	}

	for _, i := range items {
		check(i)
	}
}

// followOwners leaves out an item that its controller creates, or whose owners are not restored.
func (i *Item) followOwners() {
	var lost []owner
	for _, o := range i.owners {
		switch {
		case o.item != nil && !o.awaited && o.uid == "":
			lost = append(lost, o)
		case i.Done || !o.controls:
		case o.lived() && isHistory(i.object):
			i.skip("its " + o.Kind + " still exists, and creates its own")
			return
		case isRecreated(o.Kind, i.object) && (o.awaited || o.uid != ""):
			i.skip("its " + o.Kind + " recreates it")
			i.recreated = true
			return
		case o.lived() && (i.patches || i.Action == Conflict):
			i.note("its controller " + o.String() + " may revert the undo")
		}
	}
	if len(lost) == 0 {
		return
	}

	hasData := i.claim != nil && lost[0].Kind != "Pod" // the ephemeral claim of a pod would block the next pod of that name
	toCreate := i.Action == Create && !i.Done
	needed := i.used || hasData
	if toCreate && len(lost) == len(i.owners) && !needed {
		i.skip("its owner " + lost[0].String() + " is not restored")
		i.Missed = !i.isA("pods")
		return
	}

	for _, o := range lost {
		i.note("its owner " + o.String() + " is not restored: it is restored without this owner")
	}
}

// withOwners returns references to which it has added the owners that exist. It adds no second controller.
func (i *Item) withOwners(refs []metav1.OwnerReference) []metav1.OwnerReference {
	refs = slices.Clone(refs)
	for _, o := range i.owners {
		ref := o.OwnerReference
		ref.UID = o.uid
		switch {
		case o.uid == "" || o.withheld:
		case slices.ContainsFunc(refs, o.names):
			refs[slices.IndexFunc(refs, o.names)].UID = o.uid
		case !o.controls || !slices.ContainsFunc(refs, isController):
			refs = append(refs, ref)
		}
	}
	return refs
}

func isController(ref metav1.OwnerReference) bool { return ref.Controller != nil && *ref.Controller }

func (i *Item) awaitsOwner() bool {
	return slices.ContainsFunc(i.owners, func(o owner) bool { return o.awaited && !o.withheld })
}

// lacksOwner reports whether a live object lacks the reference to an owner that exists or will be created.
func (i *Item) lacksOwner(live *unstructured.Unstructured) bool {
	if i.awaitsOwner() {
		return true
	}
	refs := live.GetOwnerReferences()
	return len(i.owners) > 0 && !reflect.DeepEqual(i.withOwners(refs), refs)
}

// completable reports whether an object has been written, and its owners exist, but it has not been completed.
func (i *Item) completable() bool { return i.written != nil && !i.awaitsOwner() }

// complete gives a written object its owners and the managers of its fields.
func (c *Cluster) complete(ctx context.Context, i *Item) error {
	client, err := c.of(i.object)
	o := i.written
	if err == nil {
		o, err = update(ctx, client, o, nil, func(o *unstructured.Unstructured) error {
			if i.lacksOwner(o) {
				o.SetOwnerReferences(i.withOwners(o.GetOwnerReferences()))
			}
			return nil
		})
	}

	switch {
	case isGone(err): // readBack reports that it was deleted or replaced
	case isAnswer(err):
		i.fail("it exists, but its owner cannot be set: " + reason(err))
		i.Cause = err
	case err == nil:
		if err = restoreManagers(ctx, client, o, i.managers()); isAnswer(err) && !isGone(err) {
			i.note("its managed fields could not be restored: " + reason(err))
		}
	}

	if err = ofConnection(err); err == nil {
		i.written = nil
	}
	return err
}
