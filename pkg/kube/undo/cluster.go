package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/restmapper"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

const (
	errNotServed = refusal("not served by the API server")
	errName      = refusal("not a valid object name") // it cannot be part of a URL
)

// Cluster is the cluster in which objects are restored.
type Cluster struct {
	// RestoreStatus lets plans restore the status of custom resources.
	RestoreStatus bool
	// AllowOtherCluster lets plans copy objects from the snapshot of another cluster, or of an unknown one.
	AllowOtherCluster bool
	// AllowDataLoss lets plans restore the items that would fail with ErrMayLose.
	AllowDataLoss bool
	// KubectlFlags and HelmFlags select this cluster in the commands in notes and warnings. They begin with a space.
	KubectlFlags, HelmFlags string

	discovery discovery.DiscoveryInterface
	dynamic   dynamic.Interface
	mapper    meta.RESTMapper   // the resources that the API server serves
	down      map[string]bool   // groups whose API servers do not answer
	resources []resource        // those whose objects can be listed and deleted, sorted
	names     *kubeobject.Names // the kinds in the snapshot
	answers   sync.Map          // the results of once
}

// resource is a resource that the API server serves.
type resource struct {
	schema.GroupResource
	namespaced bool
}

// NewCluster returns the cluster to which both clients are connected.
func NewCluster(d discovery.DiscoveryInterface, client dynamic.Interface) *Cluster {
	return &Cluster{discovery: d, dynamic: client}
}

// learn asks the API server which resources it serves.
func (c *Cluster) learn() error {
	groups, lists, err := c.discovery.ServerGroupsAndResources()
	c.down = map[string]bool{}
	c.resources = nil
	c.answers.Clear()
	if failed := (*discovery.ErrGroupDiscoveryFailed)(nil); errors.As(err, &failed) {
		for gv := range failed.Groups {
			c.down[gv.Group] = true
		}
	} else if err != nil {
		return err
	}

	byVersion := map[string][]metav1.APIResource{}
	for _, list := range lists {
		byVersion[list.GroupVersion] = list.APIResources
	}

	var served []*restmapper.APIGroupResources
	for _, g := range groups {
		resources := map[string][]metav1.APIResource{}
		for _, v := range g.Versions {
			resources[v.Version] = byVersion[v.GroupVersion]
			for _, r := range resources[v.Version] {
				if slices.Contains(r.Verbs, "list") && slices.Contains(r.Verbs, "delete") {
					c.resources = append(c.resources, resource{schema.GroupResource{Group: g.Name, Resource: r.Name}, r.Namespaced})
				}
			}
		}
		served = append(served, &restmapper.APIGroupResources{Group: *g, VersionedResources: resources})
	}

	slices.SortFunc(c.resources, func(a, b resource) int { return cmp.Compare(a.String(), b.String()) })
	c.resources = slices.Compact(c.resources)
	c.mapper = restmapper.NewDiscoveryRESTMapper(served)
	return nil
}

// client returns a client for the objects of a kind, in the version of gvk.
func (c *Cluster) client(gvk schema.GroupVersionKind, namespace string) (dynamic.ResourceInterface, error) {
	mapping, err := c.mapper.RESTMapping(gvk.GroupKind(), gvk.Version)
	otherVersion := err == nil && mapping.GroupVersionKind.Version != gvk.Version
	switch {
	case meta.IsNoMatchError(err), otherVersion:
		return nil, fmt.Errorf("%s: %w", gvk.GroupVersion().WithKind(gvk.Kind), errNotServed)
	case err != nil:
		return nil, err
	case mapping.Scope.Name() == meta.RESTScopeNameNamespace:
		return c.dynamic.Resource(mapping.Resource).Namespace(namespace), nil
	}
	return c.dynamic.Resource(mapping.Resource), nil
}

func (c *Cluster) of(o *unstructured.Unstructured) (dynamic.ResourceInterface, error) {
	return c.client(o.GroupVersionKind(), o.GetNamespace())
}

// get returns an object, or nil if it does not exist. If its kind is not served, that is unknown, unless the CRD of the
// kind is missing.
func (c *Cluster) get(ctx context.Context, gvk schema.GroupVersionKind, namespace, name string) (*unstructured.Unstructured, error) {
	for _, part := range []string{namespace, name} {
		if len(content.IsPathSegmentName(part)) > 0 {
			return nil, fmt.Errorf("%w: %q", errName, part)
		}
	}

	client, err := c.client(gvk, namespace)
	if errors.Is(err, errNotServed) && c.undefined(ctx, gvk) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	o, err := client.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return o, err
}

// undefined reports whether a kind that is not served is known to have no objects. Objects remain in etcd if their
// API or all versions of their CRD are disabled, and elsewhere if the API server of their group is down.
func (c *Cluster) undefined(ctx context.Context, gvk schema.GroupVersionKind) bool {
	if scheme.Scheme.IsGroupRegistered(gvk.Group) || c.down[gvk.Group] {
		return false
	}
	crd, err := c.lookUp(ctx, c.definitionOf(gvk))
	return err == nil && crd == nil
}

// definitionOf returns the path of the CRD for a kind.
func (c *Cluster) definitionOf(gvk schema.GroupVersionKind) kubeobject.Path {
	if at, known := c.names.Definition(gvk.GroupKind()); known {
		return at
	}
	resource, _ := meta.UnsafeGuessKindToResource(gvk)
	if mapping, err := c.mapper.RESTMapping(gvk.GroupKind()); err == nil {
		resource = mapping.Resource
	}
	return pathOf(crdResource, "", resource.GroupResource().String())
}

const (
	establishWait = 30 * time.Second // for each CRD
	establishPoll = 200 * time.Millisecond
)

// established waits until the API server serves the kinds that the CRDs define.
func (c *Cluster) established(ctx context.Context, crds []*Item) error {
	ticks := time.NewTicker(establishPoll)
	defer ticks.Stop()

	for _, i := range crds {
		for limit := time.After(establishWait); i.Done; {
			ok, err := c.serves(ctx, i)
			if err != nil && !isAnswer(err) {
				return fmt.Errorf("%s: %w", i.Name, err)
			}
			if ok {
				break
			}

			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-limit:
				i.fail(fmt.Sprintf("it was created, but is not served after %s. To see why: %s", establishWait, kubectl("describe", i.Path)+c.KubectlFlags))
			case <-ticks.C:
			}
		}
	}

	return c.learn()
}

// serves reports whether the API server serves the kinds of a CRD, and includes them in its discovery API.
func (c *Cluster) serves(ctx context.Context, crd *Item) (bool, error) {
	live, err := c.get(ctx, crd.object.GroupVersionKind(), "", crd.Name)
	if err != nil {
		return false, err
	}
	if live == nil || !hasCondition(live, "Established") {
		return false, nil
	}

	unknown := func(gvk schema.GroupVersionKind) bool {
		_, err := c.client(gvk, "")
		return err != nil
	}
	if slices.ContainsFunc(defined(live), unknown) {
		err = c.learn()
	}
	return !slices.ContainsFunc(defined(live), unknown), err
}

// defined returns the kinds that a CRD defines, one for each served version.
func defined(crd *unstructured.Unstructured) (kinds []schema.GroupVersionKind) {
	for _, v := range versionsOf(crd) {
		if name, _ := v["name"].(string); name != "" && v["served"] == true {
			kinds = append(kinds, schema.GroupVersionKind{Group: text(crd, "spec", "group"), Version: name, Kind: text(crd, "spec", "names", "kind")})
		}
	}
	return kinds
}

// versionsOf returns the versions in a CRD, which may be nil. They are not copied.
func versionsOf(crd *unstructured.Unstructured) (versions []map[string]any) {
	if crd == nil {
		return nil
	}
	field, _, _ := unstructured.NestedFieldNoCopy(crd.Object, "spec", "versions")
	list, _ := field.([]any)
	for _, v := range list {
		if version, ok := v.(map[string]any); ok {
			versions = append(versions, version)
		}
	}
	return versions
}
