package undo

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// asNew prepares an object so that it can be created.
func asNew(o *unstructured.Unstructured) {
	applied, found := o.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	kubeobject.ForApply(o)
	if found { // without it, the next kubectl apply could not remove fields that were deleted from the manifest
		annotations := o.GetAnnotations()
		if annotations == nil {
			annotations = map[string]string{}
		}
		annotations[corev1.LastAppliedConfigAnnotation] = applied
		o.SetAnnotations(annotations)
	}
}

// null stands for an explicit null while objects are merged, where nil is a missing field.
type null struct{}

// swap returns a copy of a value in which the fields with the value from have the value to.
func swap(value, from, to any) any {
	switch value := value.(type) {
	case map[string]any:
		fields := maps.Clone(value)
		for name, v := range value {
			fields[name] = swap(v, from, to)
		}
		return fields
	case []any:
		elements := slices.Clone(value)
		for n, v := range value {
			elements[n] = swap(v, from, to)
		}
		return elements
	}

	if value == from {
		return to
	}
	return value
}

// merge calls a function that merges three versions of an object, and keeps their explicit nulls.
func merge(a, b, c *unstructured.Unstructured, of func(a, b, c any) any) map[string]any {
	markNulls := func(o *unstructured.Unstructured) any { return swap(o.Object, nil, null{}) }
	marked := of(markNulls(a), markNulls(b), markNulls(c))
	merged, _ := swap(marked, null{}, nil).(map[string]any)
	return merged
}

// replace changes the live object to its state in the snapshot, or reverts the change.
func (i *Item) replace(ctx context.Context, client dynamic.ResourceInterface, dry []string) (*unstructured.Unstructured, error) {
	live, err := i.wholeLive(ctx, client)
	if err != nil {
		return nil, err
	}

	i.forgetAddress()
	var refusals []error // of ports that another Service has now
	for {
		var will *unstructured.Unstructured
		written, err := update(ctx, client, live, dry, func(o *unstructured.Unstructured) error {
			err := i.restore(o)
			for _, refused := range refusals {
				dropAddress(o, refused)
			}
			i.sign(o)
			will = o
			return err
		})

		taken := dropAddress(will, err)
		if len(taken) == 0 {
			return written, err
		}

		refusals = append(refusals, err)
		i.taken = append(i.taken, taken...)
		i.Notes = append(i.Notes, taken...)
	}
}

// restore restores the fields of a live object that users write. It keeps the fields that the cluster has set.
func (i *Item) restore(live *unstructured.Unstructured) error {
	written := kubeobject.Written(i.object)
	annotations := i.object.GetAnnotations()
	if i.change != nil {
		written = i.change.apply(live)
		annotations = i.change.applied(live)
		i.managed = i.change.managers(live)
		if len(i.change.conflicts) > 0 && !i.change.force {
			return errChangedAgain
		}
	}

	i.want = written
	restore := func(live, written, was any) any { return restored(&kubediff.Comparer{}, live, written, was) }
	live.Object = merge(live, kubeobject.Written(live), written, restore)
	if i.claim != nil && i.claim.volume != "" && i.change == nil && volumeOf(live) == "" {
		if err := unstructured.SetNestedField(live.Object, i.claim.volume, "spec", "volumeName"); err != nil {
			return err
		}
	}

	return setLastApplied(live.Object, annotations)
}

// restored returns the live value, in which the fields that users write have the value was. All other fields
// stay, even in the same map or list, such as a controller's annotation or taint.
func restored(c *kubediff.Comparer, live, written, was any) any {
	if c.Equal(written, was) {
		return live
	}
	switch live := live.(type) {
	case map[string]any:
		users, _ := written.(map[string]any)
		old, ok := was.(map[string]any)
		if !ok && was != nil {
			return was
		}

		all := map[string]any{}
		maps.Copy(all, old)
		for field, value := range live {
			all[field] = restored(c, value, users[field], old[field])
			if all[field] == nil {
				delete(all, field)
			}
		}
		if len(all) > 0 || was != nil {
			return all
		}
		return nil
	case []any:
		users, _ := written.([]any)
		old, ok := was.([]any)
		typeChanged := !ok && was != nil
		allByUsers := len(users) == len(live)
		if typeChanged || allByUsers {
			return was
		}

		return slices.Concat(old, slices.DeleteFunc(slices.Clone(live), func(value any) bool {
			return slices.ContainsFunc(users, func(w any) bool { return c.Equal(w, value) })
		}))
	}
	return was
}

// setLastApplied sets the annotation with which kubectl apply finds removed fields, or deletes it if
// annotations does not contain it.
func setLastApplied(o map[string]any, annotations map[string]string) error {
	if applied, found := annotations[corev1.LastAppliedConfigAnnotation]; found {
		return unstructured.SetNestedField(o, applied, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	}
	unstructured.RemoveNestedField(o, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	return nil
}
