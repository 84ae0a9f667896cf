package undo

import (
	"context"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Apply carries out the plan, and then reads the objects back. After an error it can be called again, and continues
// with the remaining items. If an object cannot be restored, its item fails. Apply only returns an error if it cannot
// reach the API server, or if the context ends. It calls tell with the number of objects that are done, and the total.
func (p *Plan) Apply(ctx context.Context, tell func(done, total int)) error {
	if err := p.inspectEnding(ctx); err != nil {
		return err
	}

	done := 0
	total := len(only(p.Items, (*Item).pending))
	for turn := range turns(p.Items) {
		if err := p.tryOwners(ctx, turn); err != nil {
			return err
		}

		turn = only(turn, (*Item).pending)
		if err := each(ctx, turn, func(n, _ int) { tell(done+n, total) }, p.put); err != nil {
			return err
		}
		done += len(turn)

		if crds := only(turn, func(i *Item) bool { return i.isA(crdResource) }); len(crds) > 0 {
			if err := p.cluster.established(ctx, crds); err != nil {
				return err
			}
		}

		p.propagate()
		if err := each(ctx, only(p.Items, (*Item).completable), nil, p.cluster.complete); err != nil {
			return err
		}
	}

	if err := p.readBack(ctx); err != nil {
		return err
	}
	return p.explainFailures(ctx)
}

// inspectEnding fails the items whose deletion has still not ended, so that nothing that depends on them is changed.
func (p *Plan) inspectEnding(ctx context.Context) error {
	ending := only(p.Items, func(i *Item) bool { return i.Ending && i.pending() })
	if err := p.cluster.inspect(ctx, ending, false, nil); err != nil {
		return err
	}
	for _, i := range ending {
		i.Ending = i.live != nil
		if i.Ending && i.Action != Fail { // its namespace or CRD is being deleted
			i.Action = Create
			i.Fields = nil
		}
	}
	p.propagate()
	return nil
}

// tryOwners sends the owners of workloads and custom resources as a dry run, if that was too early before. If an owner
// is refused, these are left out, because nothing would ever stop them.
func (p *Plan) tryOwners(ctx context.Context, turn []*Item) error {
	var untried []*Item
	for _, i := range turn {
		for _, o := range i.owners {
			ownerUntried := o.item.pending() && o.item.Untried != ""
			if i.step >= custom && i.pending() && ownerUntried && p.tooEarly(o.item) == "" {
				o.item.Untried = ""
				untried = append(untried, o.item)
			}
		}
	}
	err := each(ctx, untried, nil, p.try)
	p.propagate()
	return err
}

// try sends an item as a dry run. If the API server refuses it, the item fails.
func (p *Plan) try(ctx context.Context, i *Item) error {
	err := p.cluster.send(ctx, i, true)
	switch {
	case apierrors.IsAlreadyExists(err): // put finds out what to do
		i.Untried = "another client has just created it"
	case err != nil && strings.Contains(err.Error(), "does not support dry run"):
		i.Untried = "a webhook does not support dry runs"
	default:
		return i.refuse(err)
	}
	return nil
}

// put creates or replaces the object of an item.
func (p *Plan) put(ctx context.Context, i *Item) error {
	err := p.cluster.send(ctx, i, false)
	if apierrors.IsAlreadyExists(err) {
		err = p.overtaken(ctx, i)
	}
	i.Done = err == nil && i.puts()
	if i.Done {
		i.Untried = ""
	}

	if err == nil && i.completable() {
		err = p.cluster.complete(ctx, i)
	}

	if i.packed != nil { // it may wait for its owner
		i.written = outline(i.written)
	}

	if err := i.refuse(err); err != nil {
		return fmt.Errorf("%s %s: %w", i.Resource, i.Name, err)
	}
	return nil
}

// overtaken handles an object that another client has created since it was inspected. In a namespace that this plan has
// created, it is replaced even without force, because the user has had no time to write it.
func (p *Plan) overtaken(ctx context.Context, i *Item) error {
	home := p.byPath[namespaceOf(i.Namespace)]
	ours := home != nil && home.Done && home.Action == Create

	// Inspect it like a selected object, because force does not apply to needed and dependent objects.
	needed := i.Needed
	dependent := i.Dependent
	i.Needed = false
	i.Dependent = false
	i.Notes = nil
	err := p.cluster.inspect(ctx, []*Item{i}, p.force || ours, nil)
	i.Needed = needed
	i.Dependent = dependent
	if err != nil {
		return err
	}

	if i.Path != pathOf("serviceaccounts", i.Namespace, "default") { // a controller creates it in every namespace
		i.note("another client has created it first")
	}

	has := volumeOf(i.live)
	switch {
	case i.claim != nil && i.claim.volume != "" && has != "" && has != i.claim.volume:
		i.failOnOtherVolume(has)
	case i.Action == Replace:
		return p.cluster.send(ctx, i, false)
	case i.Action == Conflict:
		i.fail("it differs in " + strings.Join(i.Fields, ", ") + "; --force replaces it")
	case i.Action == Create:
		i.fail("it no longer exists")
	case i.Action == Same:
		i.written = i.live // it may lack its owners
		i.managed = nil
	}
	return nil
}
