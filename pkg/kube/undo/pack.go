package undo

import (
	"context"
	"encoding/json"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kjson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/dynamic"
)

// A decoded object takes ten times as much memory as its JSON. So most items keep their object as JSON, and only the
// outlines of that object and of the live one.

// outline returns the kind of an object, and the metadata that a plan needs. It returns nil for nil. An outline can be
// the base of a patch, but must never be sent as an object.
func outline(o *unstructured.Unstructured) *unstructured.Unstructured {
	if o == nil {
		return nil
	}
	all, _ := o.Object["metadata"].(map[string]any)
	metadata := map[string]any{}
	for _, field := range []string{
		"name", "namespace", "uid", "resourceVersion", "labels", "annotations", "ownerReferences", "finalizers", "deletionTimestamp",
	} {
		if value, found := all[field]; found {
			metadata[field] = value
		}
	}
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": o.GetAPIVersion(), "kind": o.GetKind(), "metadata": metadata}}
}

// isControlledPod reports whether an item is the pod of a controller. There can be very many, and no tool applies them.
func (i *Item) isControlledPod() bool {
	return i.isA("pods") && slices.ContainsFunc(i.owners, func(o owner) bool { return o.controls })
}

// outline returns the outline of a version of the item's object, which is even shorter for the pod of a controller.
func (i *Item) outline(o *unstructured.Unstructured) *unstructured.Unstructured {
	if o = outline(o); o != nil && i.isControlledPod() {
		o.SetLabels(nil)
		o.SetAnnotations(nil)
	}
	return o
}

// staysDecoded reports whether the plans of other objects depend on the content of the objects of a resource.
func staysDecoded(r schema.GroupResource) bool {
	return r.Group == snapshotGroup || slices.Contains([]string{crdResource, "namespaces", claimResource, volumeResource}, r.String())
}

// pack replaces the object of an item by its outline.
func (i *Item) pack() {
	if staysDecoded(i.Resource) || i.change != nil {
		return
	}
	if packed, err := json.Marshal(i.object.Object); err == nil { // otherwise it stays decoded, and sending it fails
		i.packed = packed
		i.object = i.outline(i.object)
		i.want = nil
	}
}

// whole returns the complete object of an item, for reading.
func (i *Item) whole() *unstructured.Unstructured {
	if i.packed == nil {
		return i.object
	}
	o := new(unstructured.Unstructured)
	_ = kjson.Unmarshal(i.packed, &o.Object) // pack has encoded it
	return o
}

// unpack makes the object of an item complete, until the returned function is called.
func (i *Item) unpack() (pack func()) {
	if i.packed == nil {
		return func() {}
	}
	i.object = i.whole()
	i.packed = nil
	return i.pack
}

// trimLive replaces the live object by its outline, unless the plan is likely to patch it. Most pods that differ are
// left to their controllers.
func (i *Item) trimLive() {
	differs := i.Action == Replace || i.Action == Conflict
	i.trimmed = i.packed != nil && (!differs || i.isControlledPod())
	if i.trimmed {
		i.live = i.outline(i.live)
	}
}

// wholeLive returns the complete live object of an item.
func (i *Item) wholeLive(ctx context.Context, client dynamic.ResourceInterface) (*unstructured.Unstructured, error) {
	if !i.trimmed {
		return i.live, nil
	}
	return reread(ctx, client, i.live)
}
