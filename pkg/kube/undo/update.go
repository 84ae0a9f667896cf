package undo

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/util/retry"
)

// oftenWritten allows many retries, because controllers write some objects all the time. A try is only
// refused if the object has been written since it was read.
var oftenWritten = wait.Backoff{Steps: 12, Duration: 5 * time.Millisecond, Factor: 1.5, Jitter: 1}

// errRecreated means that the name of an object now belongs to another object.
const errRecreated = refusal("another client has deleted it, and created it again")

// isGone reports whether update has failed because its object no longer exists.
func isGone(err error) bool { return apierrors.IsNotFound(err) || errors.Is(err, errRecreated) }

// update writes the changes that change makes in a copy of an object. If the object has changed since it was read,
// update reads it again, and repeats this. It returns the newest state of the object.
func update(ctx context.Context, client dynamic.ResourceInterface, o *unstructured.Unstructured, dry []string, change func(*unstructured.Unstructured) error) (*unstructured.Unstructured, error) {
	err := retry.RetryOnConflict(oftenWritten, func() error {
		will := o.DeepCopy()
		if err := change(will); err != nil {
			return err
		}
		if reflect.DeepEqual(o.Object, will.Object) {
			return nil
		}

		written, err := write(ctx, client, o, will, dry)
		if err == nil {
			o = written
		} else if apierrors.IsConflict(err) {
			live, readErr := reread(ctx, client, o)
			if readErr != nil {
				return readErr
			}
			o = live
		}
		return err
	})
	return o, err
}

// reread returns the current state of an object.
func reread(ctx context.Context, client dynamic.ResourceInterface, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	live, err := client.Get(ctx, o.GetName(), metav1.GetOptions{})
	if err == nil && live.GetUID() != o.GetUID() {
		return nil, errRecreated
	}
	return live, err
}

// write changes an object from live to will, unless it has changed since it was read.
func write(ctx context.Context, client dynamic.ResourceInterface, live, will *unstructured.Unstructured, dry []string) (*unstructured.Unstructured, error) {
	patch, setsNull := mergePatch(live.Object, will.Object)
	if setsNull && !scheme.Scheme.IsGroupRegistered(live.GroupVersionKind().Group) { // in built-in kinds, null is a missing field
		return client.Update(ctx, will, metav1.UpdateOptions{DryRun: dry, FieldManager: manager})
	}
	metadata := map[string]any{"uid": live.GetUID(), "resourceVersion": live.GetResourceVersion()}
	changed, _ := patch["metadata"].(map[string]any)
	maps.Copy(metadata, changed)
	patch["metadata"] = metadata
	body, err := json.Marshal(patch)
	if err != nil {
		return nil, err
	}
	return client.Patch(ctx, live.GetName(), types.MergePatchType, body, metav1.PatchOptions{DryRun: dry, FieldManager: manager})
}

// mergePatch returns the JSON merge patch (RFC 7386) that turns from into to, and whether to needs a null, which such a
// patch cannot set. The libraries for this work on JSON texts, and round integers above 2^53.
func mergePatch(from, to map[string]any) (patch map[string]any, setsNull bool) {
	patch = map[string]any{}
	for field := range from {
		if _, kept := to[field]; !kept {
			patch[field] = nil
		}
	}

	for field, value := range to {
		old, had := from[field]
		oldFields, wasMap := old.(map[string]any)
		if fields, isMap := value.(map[string]any); isMap { // it is not compared first, so that each level is visited once
			below, hasNull := mergePatch(oldFields, fields)
			if !wasMap || len(below) > 0 {
				patch[field] = below
			}
			setsNull = setsNull || hasNull
		} else if !had || !reflect.DeepEqual(old, value) {
			patch[field] = value
			setsNull = setsNull || value == nil
		}
	}
	return patch, setsNull
}
