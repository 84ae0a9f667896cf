package undo

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// served returns gvk if the API server serves this version, and otherwise a version of the kind that it does
// serve.
func (c *Cluster) served(gvk schema.GroupVersionKind) schema.GroupVersionKind {
	if _, err := c.client(gvk, ""); err == nil {
		return gvk
	}
	if mapping, err := c.mapper.RESTMapping(gvk.GroupKind()); err == nil {
		return mapping.GroupVersionKind
	}
	return gvk
}

// kindOf returns the kind under which the API server serves the object of an item, if it does. The group of a stored
// object can be an earlier one.
func (c *Cluster) kindOf(i *Item) (gvk schema.GroupVersionKind) {
	if i.object != nil {
		gvk = i.object.GroupVersionKind()
		if _, err := c.client(gvk, ""); err == nil {
			return gvk
		}
	}
	if kinds := c.kindsOf(i.Resource); len(kinds) > 0 {
		return kinds[0]
	}
	if i.object == nil {
		return i.Resource.WithVersion("").GroupVersion().WithKind(i.Resource.Resource)
	}
	return gvk
}

// kindsOf returns the served versions of a resource, the preferred one first.
func (c *Cluster) kindsOf(r schema.GroupResource) []schema.GroupVersionKind {
	kinds, _ := c.mapper.KindsFor(r.WithVersion("")) // none if the resource is not served
	kinds = slices.DeleteFunc(kinds, func(k schema.GroupVersionKind) bool { return k.Group != r.Group })
	if preferred, err := c.mapper.KindFor(r.WithVersion("")); err == nil {
		if n := slices.Index(kinds, preferred); n > 0 {
			kinds[0], kinds[n] = kinds[n], kinds[0]
		}
	}
	return kinds
}

// serve converts an item to a version that is served. Objects are stored in the version in which they were
// last written, and API servers can read more versions than they serve.
func (c *Cluster) serve(ctx context.Context, i *Item) error {
	if i.isA(crdResource) && isOldCRD(i.object) && !isOldCRD(i.live) && kubeobject.Upgrade(i.object) {
		i.oldCRD = true
		i.note("it was created before Kubernetes 1.22 and kept unknown fields: its schema now does that with x-kubernetes-preserve-unknown-fields")
	}

	stored := i.object.GroupVersionKind()
	served := c.kindOf(i)
	if served == stored {
		return nil
	}

	defer i.unpack()()
	if i.crd.Name != "" {
		if err := c.checkConversion(ctx, i); err != nil {
			return err
		}
	} else if kubeobject.Upgrade(i.object) {
		i.anew = append(i.anew, fmt.Sprintf("it is converted from %s, and keeps its meaning", stored.GroupVersion()))
	} else if typed, err := scheme.Scheme.New(served); err != nil || runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(i.object.Object, typed, true) != nil {
		return fmt.Errorf("%w: it is stored as %s, and %s has different fields", ErrOldVersion, stored.GroupVersion(), served.GroupVersion())
	}

	i.object.SetGroupVersionKind(served)
	if i.change != nil {
		for _, o := range []*unstructured.Unstructured{i.change.was, i.change.is} {
			kubeobject.Upgrade(o)
			o.SetGroupVersionKind(served)
		}
	}

	for n := range i.managed { // the API server drops entries with an unknown version
		if m := &i.managed[n]; m.APIVersion == stored.GroupVersion().String() {
			m.APIVersion = served.GroupVersion().String()
		}
	}
	return nil
}

// ErrOldVersion is the cause if an object is stored in an API version that is no longer served, and cannot be converted.
var ErrOldVersion error = refusal("its version is no longer served")

// checkConversion returns an error if the versions of a custom resource differ in more than their names.
func (c *Cluster) checkConversion(ctx context.Context, i *Item) error {
	crd, err := c.lookUp(ctx, i.crd)
	if text(crd, "spec", "conversion", "strategy") == "Webhook" {
		return fmt.Errorf("%w: it is stored as %s, which only the webhook of its CRD can convert", ErrOldVersion, i.object.GetAPIVersion())
	}
	return err
}

// isOldCRD reports whether a CRD keeps unknown fields in the way that only apiextensions.k8s.io/v1beta1 allowed.
func isOldCRD(crd *unstructured.Unstructured) bool {
	if crd == nil {
		return false
	}
	keeps, _, _ := unstructured.NestedBool(crd.Object, "spec", "preserveUnknownFields")
	return keeps
}

// dropSchemas replaces the schemas of an old CRD by one that accepts everything, if the API server has refused them
// with err. Old CRDs did not need structural schemas. It reports whether it has changed the item.
func (i *Item) dropSchemas(err error) bool {
	if !i.oldCRD || !slices.ContainsFunc(causesOf(err), func(c metav1.StatusCause) bool { return strings.Contains(c.Field, "openAPIV3Schema") }) {
		return false
	}
	for _, v := range versionsOf(i.object) {
		v["schema"] = map[string]any{"openAPIV3Schema": map[string]any{"type": "object", "x-kubernetes-preserve-unknown-fields": true}}
	}
	i.oldCRD = false
	i.note("the API server no longer accepts its schema, so its objects are not validated: install a current version of the CRD")
	return true
}
