package undo

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/retry"

	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
)

// asNew prepares an object so that it can be created.
func asNew(o *unstructured.Unstructured) {
	applied, found := o.GetAnnotations()[corev1.LastAppliedConfigAnnotation]
	kubeobject.ForApply(o, func(metav1.OwnerReference) bool { return false })
	if found { // without it, the next kubectl apply could not remove fields that were deleted from the manifest
		annotations := o.GetAnnotations()
		if annotations == nil {
			annotations = map[string]string{}
		}
		annotations[corev1.LastAppliedConfigAnnotation] = applied
		o.SetAnnotations(annotations)
	}
}

// oftenWritten allows many retries, because controllers write some objects all the time. A try is only
// refused if the object has been written since it was read.
var oftenWritten = wait.Backoff{Steps: 12, Duration: 5 * time.Millisecond, Factor: 1.5, Jitter: 1}

// update sends the JSON merge patch that change returns for an object, unless that is nil. If the object has changed
// since it was read, update reads it again, and repeats this. It returns the newest state of the object.
func update(ctx context.Context, client dynamic.ResourceInterface, o *unstructured.Unstructured, dry []string,
	change func(*unstructured.Unstructured) (map[string]any, error),
) (*unstructured.Unstructured, error) {
	err := retry.RetryOnConflict(oftenWritten, func() error {
		patch, err := change(o)
		if err != nil || patch == nil {
			return err
		}
		metadata := map[string]any{"uid": o.GetUID(), "resourceVersion": o.GetResourceVersion()}
		changed, _ := patch["metadata"].(map[string]any)
		maps.Copy(metadata, changed)
		patch["metadata"] = metadata
		body, err := json.Marshal(patch)
		if err != nil {
			return err
		}
		patched, err := client.Patch(ctx, o.GetName(), types.MergePatchType, body, metav1.PatchOptions{DryRun: dry, FieldManager: manager})
		if err == nil {
			o = patched
		} else if apierrors.IsConflict(err) {
			if live, gone := client.Get(ctx, o.GetName(), metav1.GetOptions{}); gone == nil && live.GetUID() == o.GetUID() {
				o = live
			}
		}
		return err
	})
	return o, err
}

// replace changes the live object to its state in the snapshot, or reverts the change.
func (i *Item) replace(ctx context.Context, client dynamic.ResourceInterface, dry []string) (*unstructured.Unstructured, error) {
	return update(ctx, client, i.live, dry, i.patch)
}

// patch returns a JSON merge patch that restores the fields of the live object that are compared, and no others.
func (i *Item) patch(live *unstructured.Unstructured) (map[string]any, error) {
	written, annotations := kubeobject.Written(i.object), i.object.GetAnnotations()
	if i.change != nil {
		written, annotations, i.managed = i.change.apply(live), i.change.applied(live), i.change.managers(live)
		if len(i.change.conflicts) > 0 && !i.change.force {
			return nil, errChangedAgain
		}
	}
	i.want = written.DeepCopy()
	will, _ := restored(live.DeepCopy().Object, kubeobject.Written(live).Object, written.Object).(map[string]any)
	if err := setLastApplied(will, annotations); err != nil {
		return nil, err
	}
	if i.claim != nil && i.claim.volume != "" && i.change == nil && volumeOf(live) == "" {
		if err := unstructured.SetNestedField(will, i.claim.volume, "spec", "volumeName"); err != nil {
			return nil, err
		}
	}
	return mergePatch(live.Object, will), nil
}

// mergePatch returns the JSON merge patch (RFC 7386) that turns from into to. The libraries for this work on JSON
// texts, and round integers above 2^53.
func mergePatch(from, to map[string]any) map[string]any {
	patch := map[string]any{}
	for field := range from {
		if _, kept := to[field]; !kept {
			patch[field] = nil
		}
	}
	for field, value := range to {
		old, wasMap := from[field].(map[string]any)
		switch now, isMap := value.(map[string]any); {
		case reflect.DeepEqual(from[field], value):
		case wasMap && isMap:
			patch[field] = mergePatch(old, now)
		default:
			patch[field] = value
		}
	}
	return patch
}

// restored returns the live value, in which the fields that users write have the value was. All other fields
// stay, even in the same map or list, such as a controller's annotation or taint.
func restored(live, written, was any) any {
	if reflect.DeepEqual(written, was) {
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
			if all[field] = restored(value, users[field], old[field]); all[field] == nil {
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
		if !ok && was != nil || len(users) == len(live) {
			return was
		}
		return slices.Concat(old, slices.DeleteFunc(slices.Clone(live), func(value any) bool {
			return slices.ContainsFunc(users, func(w any) bool { return reflect.DeepEqual(w, value) })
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
