package undo

import (
	"context"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/retry"
)

// status is what a plan knows about the status of a custom resource.
type status struct {
	had        bool  // it has one in the snapshot
	generation int64 // of the object in the snapshot
	lost       bool  // the object was deleted, and the new one has no status
	restores   bool  // the plan writes the status
}

// statusIn returns the status of an object, or nil. It is not copied.
func statusIn(o *unstructured.Unstructured) map[string]any {
	fields, _ := o.Object["status"].(map[string]any)
	return fields
}

// statusDiffers returns the fields in which the status of two objects differs, except for those that every controller
// derives again.
func statusDiffers(a, b *unstructured.Unstructured) []string {
	lasting := func(o *unstructured.Unstructured) *unstructured.Unstructured {
		fields := map[string]any{}
		maps.Copy(fields, statusIn(o))
		delete(fields, "conditions")
		delete(fields, "observedGeneration")
		return &unstructured.Unstructured{Object: map[string]any{"status": fields}}
	}
	return paths(lasting(a), lasting(b))
}

// planStatus plans the status of a custom resource that is created.
func (g *gatherer) planStatus(i *Item) {
	if !i.status.had || i.Action != Create || g.keepsStatus(i) {
		return
	}
	i.status.lost = true
	i.status.restores = g.cluster.RestoreStatus
	if !i.status.restores {
		fields := slices.Sorted(maps.Keys(statusIn(i.whole())))
		i.anew = append(i.anew, "it loses its status ("+shortList(fields, 100)+"); if its controller cannot rebuild the status, add --restore-status")
	}
}

// compareStatus plans the status of an existing custom resource. Only force replaces a status that is not empty.
func (i *Item) compareStatus(restore, force bool) {
	i.status.lost = false
	i.status.restores = false
	restoresWhole := !i.Needed && i.change == nil && i.active()
	if !i.status.had || !restoresWhole || i.untouched {
		return
	}

	fields := statusDiffers(i.object, i.live)
	empty := len(statusIn(i.live)) == 0
	i.status.lost = empty && i.deleted()
	if empty {
		fields = []string{"status"}
	}

	forced := force && !i.Dependent
	switch {
	case len(fields) == 0:
	case !restore && !i.deleted(): // it is normal that the status of the same object changes
	case !restore && empty:
		i.note("it has lost its status; if its controller cannot rebuild the status, add --restore-status")
	case !restore:
		i.note("it differs in " + shortList(fields, 100) + "; to replace the status, add --restore-status --force")
	case i.Action != Conflict && (empty || forced):
		i.Action = Replace
		i.Fields = append(i.Fields, fields...)
		i.status.restores = true
	default:
		i.Action = Conflict
		i.Fields = append(i.Fields, fields...)
	}
}

// writeStatus gives an object the status from the snapshot, and returns the result.
func (i *Item) writeStatus(ctx context.Context, client dynamic.ResourceInterface, o *unstructured.Unstructured, dry []string) (written *unstructured.Unstructured, err error) {
	options := metav1.UpdateOptions{DryRun: dry, FieldManager: manager}
	err = retry.RetryOnConflict(oftenWritten, func() error {
		will, err := reread(ctx, client, o)
		if err != nil {
			return err
		}
		will.Object["status"] = observing(runtime.DeepCopyJSON(statusIn(i.object)), i.status.generation, will.GetGeneration())
		if written, err = client.UpdateStatus(ctx, will, options); apierrors.IsNotFound(err) { // the CRD has no subresource
			written, err = client.Update(ctx, will, options)
		}
		return err
	})
	return written, err
}

// observing adapts each observedGeneration in a status to an object whose generation has changed from was to is. With
// a number above the generation, a controller would ignore the next changes.
func observing(value any, was, is int64) any {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			observing(element, was, is)
		}
	case map[string]any:
		for _, field := range value {
			observing(field, was, is)
		}
		if observed, found := value["observedGeneration"].(int64); found && observed <= was {
			value["observedGeneration"] = max(0, is-(was-observed))
		}
	}
	return value
}

// awaitStatus keeps a claim without its owner while that has no status. CloudNativePG, for example, derives a lost
// status from its claims, but only from those without an owner. Otherwise it begins a new database.
func (i *Item) awaitStatus(o *owner) {
	hasOwner := i.live != nil && slices.ContainsFunc(i.live.GetOwnerReferences(), o.names)
	switch {
	case !i.isA(claimResource) || !o.item.status.lost || hasOwner:
	case o.item.status.restores && o.item.pending():
		o.uid = ""
		o.awaited = true
	default:
		o.withheld = true
		i.note("its owner " + o.String() + " has no status, and is left out of ownerReferences so that the operator can adopt the PVC. " +
			"If the operator only writes a status, run undo again")
	}
}
