package kubediff

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Live compares a snapshot with a running cluster, through its API server.
type Live struct {
	Discovery discovery.DiscoveryInterface
	Dynamic   dynamic.Interface
}

// Compare calls visit for each object that a restore of snapshot would change, like [Compare], one resource
// at a time. It skips resources that the API server does not list, for example because the user lacks the
// permission. skipped contains the reasons.
func (l Live) Compare(ctx context.Context, snapshot *kubeobject.Index, names *kubeobject.Names, o Options, visit func(Change) error) (skipped []error, err error) {
	served, skipped, err := l.served(ctx, names)
	if err != nil {
		return nil, err
	}

	all := maps.Clone(served)
	for _, u := range snapshot.Usage {
		if _, found := all[u.Resource]; !found && !u.Foreign && !kubeobject.Unserved(u.Resource) {
			all[u.Resource] = nil
		}
	}

	resources := slices.SortedFunc(maps.Keys(all), func(a, b schema.GroupResource) int { return cmp.Compare(a.String(), b.String()) })
	for _, r := range resources {
		c := liveComparison{Live: l, index: snapshot, resource: r, versions: all[r], Options: o}
		unwanted := isNoisy(r) && !o.Noise && len(o.Resources) == 0
		if unwanted || !o.selects(kubeobject.Path{Resource: r, Namespace: c.namespace()}) {
			continue
		}

		changes, err := c.compare(ctx)
		if apierrors.IsResourceExpired(err) { // the server has offered no way to continue the list
			changes, err = c.compare(ctx)
		}
		switch {
		case isAnswer(err):
			skipped = append(skipped, unlistedError{fmt.Errorf("%s: %w", r, err)})
			continue
		case errors.Is(err, errNotServed):
			skipped = append(skipped, fmt.Errorf("%s: %w", r, err))
			continue
		case err != nil:
			return skipped, fmt.Errorf("%s: %w", r, err)
		}

		if c.unread > 0 {
			skipped = append(skipped, fmt.Errorf("the content of %s whose revision is unchanged (%d): %w", r, c.unread, c.unreadErr))
		}
		for _, change := range changes {
			if err := visit(change); err != nil {
				return skipped, err
			}
		}
	}
	return skipped, nil
}

// ErrUnlisted matches the reasons in the result of [Live.Compare] for which the API server has refused a list.
var ErrUnlisted = errors.New("the API server has not listed all resources")

type unlistedError struct{ error }

func (e unlistedError) Unwrap() []error { return []error{e.error, ErrUnlisted} }

// isAnswer reports whether err is an answer of the API server about one resource. For example, listing it
// may be forbidden, or the webhook that converts its objects may be down.
func isAnswer(err error) bool {
	var status apierrors.APIStatus
	return errors.As(err, &status) && !apierrors.IsUnauthorized(err)
}

// served returns the versions in which the API server serves each resource that it stores in etcd. The map's
// keys are the resources as they are named in etcd. The preferred version comes first.
func (l Live) served(ctx context.Context, names *kubeobject.Names) (map[schema.GroupResource][]version, []error, error) {
	var skipped []error
	_, lists, err := l.Discovery.ServerGroupsAndResources()
	if failed := (*discovery.ErrGroupDiscoveryFailed)(nil); errors.As(err, &failed) {
		for gv, reason := range failed.Groups {
			skipped = append(skipped, fmt.Errorf("%s: %w", gv, reason))
		}
	} else if err != nil {
		return nil, nil, err
	}

	elsewhere, err := l.aggregated(ctx)
	if err != nil {
		return nil, nil, err
	}

	served := map[schema.GroupResource][]version{}
	for _, list := range lists {
		gv, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil || elsewhere[gv] {
			continue
		}
		for _, r := range list.APIResources {
			if strings.Contains(r.Name, "/") || !slices.Contains(r.Verbs, "list") || !slices.Contains(r.Verbs, "create") {
				continue
			}

			stored, known := names.Stored(schema.GroupKind{Group: gv.Group, Kind: r.Kind})
			if !known {
				stored = schema.GroupResource{Group: gv.Group, Resource: r.Name}
			}
			served[stored] = append(served[stored], version{gv.WithResource(r.Name), gv.Group == stored.Group, r.Namespaced})
		}
	}

	for _, versions := range served { // events are served in two groups
		slices.SortStableFunc(versions, func(a, b version) int { return cmp.Compare(b.rank(), a.rank()) })
	}
	return served, skipped, nil
}

// version is a version in which a resource is served.
type version struct {
	schema.GroupVersionResource
	stored     bool // the resource is stored in etcd under this group
	namespaced bool
}

func (v version) rank() int {
	if v.stored {
		return 1
	}
	return 0
}

// aggregated returns the versions that are served by other API servers, which may not store them in this
// etcd.
func (l Live) aggregated(ctx context.Context) (map[schema.GroupVersion]bool, error) {
	found := map[schema.GroupVersion]bool{}
	services := l.Dynamic.Resource(schema.GroupVersionResource{Group: "apiregistration.k8s.io", Version: "v1", Resource: "apiservices"})
	err := kubeapi.Pages(ctx, pageTimeout, metav1.ListOptions{}, services.List, func(page *unstructured.UnstructuredList) error {
		for _, o := range page.Items {
			if service, _, _ := unstructured.NestedMap(o.Object, "spec", "service"); service != nil {
				group, _, _ := unstructured.NestedString(o.Object, "spec", "group")
				v, _, _ := unstructured.NestedString(o.Object, "spec", "version")
				found[schema.GroupVersion{Group: group, Version: v}] = true
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list APIServices: %w", err)
	}
	return found, nil
}

// CRDs returns the names of the cluster's CustomResourceDefinitions.
func (l Live) CRDs(ctx context.Context) (names []string, err error) {
	list := func(ctx context.Context, o metav1.ListOptions) (*metav1.PartialObjectMetadataList, error) {
		return kubeapi.ListMetadata(ctx, l.Discovery.RESTClient(), crds(), "", o)
	}
	err = kubeapi.Pages(ctx, pageTimeout, metav1.ListOptions{}, list, func(page *metav1.PartialObjectMetadataList) error {
		for _, o := range page.Items {
			names = append(names, o.Name)
		}
		return nil
	})
	return names, err
}

func crds() schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
}
