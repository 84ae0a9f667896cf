package kubediff

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"

	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
)

// Live compares a snapshot with a running cluster, through its API server.
type Live struct {
	Discovery discovery.DiscoveryInterface
	Dynamic   dynamic.Interface
}

// pageSize is the number of objects in one answer of the API server.
const pageSize = 500

// Compare calls visit for each object that a restore of snapshot would change, like [Compare], one resource
// at a time. It skips resources that the API server does not list, for example because the user lacks the
// permission. skipped contains the reasons.
func (l Live) Compare(ctx context.Context, snapshot *kubeobject.Index, names *kubeobject.Names, o Options, visit func(Change) error) (skipped []error, err error) {
	var stored []schema.GroupResource
	for _, u := range snapshot.Usage {
		if !u.Foreign {
			stored = append(stored, u.Resource)
		}
	}
	return l.compareState(ctx, snapshot, stored, names, o, visit)
}

// indexed is a State that lists the objects of one resource.
type indexed interface {
	State
	Of(schema.GroupResource) iter.Seq[kubeobject.Entry]
}

// compareState is Compare for a snapshot with the stored resources.
func (l Live) compareState(ctx context.Context, snapshot indexed, stored []schema.GroupResource, names *kubeobject.Names, o Options, visit func(Change) error) (skipped []error, err error) {
	served, skipped, err := l.served(ctx, names)
	if err != nil {
		return nil, err
	}
	all := maps.Clone(served)
	for _, r := range stored {
		if _, found := all[r]; !found && !kubeobject.Unserved(r) {
			all[r] = nil
		}
	}
	resources := slices.SortedFunc(maps.Keys(all), func(a, b schema.GroupResource) int { return cmp.Compare(a.String(), b.String()) })
	for _, r := range resources {
		if isNoisy(r) && !o.Noise {
			continue
		}
		c := liveComparison{Live: l, index: snapshot, resource: r, versions: all[r], Options: o}
		changes, err := c.compare(ctx)
		switch {
		case isAnswer(err), errors.Is(err, errNotServed):
			skipped = append(skipped, fmt.Errorf("%s: %w", r, err))
			continue
		case err != nil:
			return skipped, fmt.Errorf("%s: %w", r, err)
		}
		for _, change := range changes {
			if err := visit(change); err != nil {
				return skipped, err
			}
		}
	}
	return skipped, nil
}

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
			served[stored] = append(served[stored], version{gv.WithResource(r.Name), gv.Group == stored.Group})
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
	stored bool // the resource is stored in etcd under this group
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
	services, err := l.Dynamic.Resource(schema.GroupVersionResource{Group: "apiregistration.k8s.io", Version: "v1", Resource: "apiservices"}).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list APIServices: %w", err)
	}
	found := map[schema.GroupVersion]bool{}
	for _, o := range services.Items {
		if service, _, _ := unstructured.NestedMap(o.Object, "spec", "service"); service != nil {
			group, _, _ := unstructured.NestedString(o.Object, "spec", "group")
			v, _, _ := unstructured.NestedString(o.Object, "spec", "version")
			found[schema.GroupVersion{Group: group, Version: v}] = true
		}
	}
	return found, nil
}

// liveComparison compares the objects of one resource.
type liveComparison struct {
	Live
	Options
	index    indexed
	resource schema.GroupResource
	versions []version // empty: the resource is not served
}

// object identifies an object of the resource.
type object struct{ namespace, name string }

func (c *liveComparison) compare(ctx context.Context) ([]Change, error) {
	left := map[object]kubeobject.Entry{}
	for e := range c.index.Of(c.resource) {
		if c.wants(e.Path) {
			left[object{e.Namespace, e.Name}] = e
		}
	}
	if len(left) > 0 && len(c.versions) == 0 {
		if err := c.requireDeleted(ctx); err != nil {
			return nil, err
		}
	}
	var changes []Change
	seen := map[object]bool{}
	err := c.list(ctx, func(o *unstructured.Unstructured) error {
		id := object{o.GetNamespace(), o.GetName()}
		path := kubeobject.Path{Resource: c.resource, Namespace: id.namespace, Name: id.name}
		if seen[id] || !c.wants(path) {
			return nil
		}
		seen[id] = true
		e, found := left[id]
		delete(left, id)
		if !found {
			change := Change{Op: Remove, Path: path, Noise: IsNoise(path)}
			change.judge(o, c.Options)
			changes = append(changes, change)
			return nil
		}
		change, err := c.both(ctx, e, o)
		if change != nil {
			changes = append(changes, *change)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, e := range left {
		change, err := comparison{snapshot: c.index, Options: c.Options}.onlyIn(Restore, c.index, e)
		if err != nil {
			return nil, err
		}
		changes = append(changes, *change)
	}
	slices.SortFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return changes, nil
}

var errNotServed = errors.New("the API server itself does not serve it, so it is unknown whether its objects exist")

// requireDeleted returns an error unless the CRD of a resource that is not served was deleted, and with it all objects.
// If an API or the versions of a CRD are only disabled, the objects remain in etcd. So do those of an aggregated API
// server, which never had a CRD.
func (c *liveComparison) requireDeleted(ctx context.Context) error {
	crds := schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
	defines := func(e kubeobject.Entry) bool { return e.Name == c.resource.String() }
	if !slices.ContainsFunc(slices.Collect(c.index.Of(crds.GroupResource())), defines) {
		return errNotServed
	}
	_, err := c.Dynamic.Resource(crds).Get(ctx, c.resource.String(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return cmp.Or(err, errNotServed)
}

// both returns the change for an object that exists in both states, or nil if it does not differ. The
// resource version of an object is the revision of its last change.
func (c *liveComparison) both(ctx context.Context, e kubeobject.Entry, was *unstructured.Unstructured) (*Change, error) {
	if was.GetResourceVersion() == strconv.FormatInt(e.Mod, 10) {
		return nil, nil
	}
	change := &Change{Op: Alter, Path: e.Path, Key: e.Key, Noise: IsNoise(e.Path)}
	will, err := c.index.Object(e)
	switch {
	case err != nil && !kubeobject.IsOfValue(err):
		return nil, err
	case err != nil:
		change.Err = err
		return change, nil
	}
	if will.GetAPIVersion() != was.GetAPIVersion() {
		if was, err = c.convert(ctx, will.GetAPIVersion(), was); err != nil {
			change.Err = err
			return change, nil
		}
	}
	if change.compare(will, was, c.Options); len(Fields(will, was, true)) == 0 {
		return nil, nil
	}
	return change, nil
}

// convert returns an object in another API version.
func (c *liveComparison) convert(ctx context.Context, apiVersion string, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	for _, v := range c.versions {
		if v.GroupVersion().String() == apiVersion {
			return c.Dynamic.Resource(v.GroupVersionResource).Namespace(o.GetNamespace()).Get(ctx, o.GetName(), metav1.GetOptions{})
		}
	}
	return nil, fmt.Errorf("%s is no longer served", apiVersion)
}

// list calls visit for all objects of the resource. If the list expires before all pages are read, list
// starts again and visits the same objects once more.
func (c *liveComparison) list(ctx context.Context, visit func(*unstructured.Unstructured) error) error {
	if len(c.versions) == 0 {
		return nil
	}
	client := c.Dynamic.Resource(c.version().GroupVersionResource)
	for options := (metav1.ListOptions{Limit: pageSize}); ; {
		list, err := client.List(ctx, options)
		if apierrors.IsResourceExpired(err) && options.Continue != "" {
			options = metav1.ListOptions{}
			continue
		}
		if apierrors.IsNotFound(err) { // the resource has been removed in the meantime
			return nil
		}
		if err != nil {
			return err
		}
		for i := range list.Items {
			if err := visit(&list.Items[i]); err != nil {
				return err
			}
		}
		if options.Continue = list.GetContinue(); options.Continue == "" {
			return nil
		}
	}
}

// version returns the version to list: the one in which the first object is stored.
func (c *liveComparison) version() version {
	for e := range c.index.Of(c.resource) {
		o, err := c.index.Object(e)
		if err != nil {
			break
		}
		for _, v := range c.versions {
			if v.GroupVersion().String() == o.GetAPIVersion() {
				return v
			}
		}
		break
	}
	return c.versions[0]
}

// Listed is the state of a running etcd. It reads values only when they are needed.
type Listed struct {
	Layout  *kubeobject.Layout
	Decoder kubeobject.Decoder
	Get     func(key string) ([]byte, error) // returns the value at the revision at which the keys were listed

	entries []kubeobject.Entry
}

// Add adds a key. Keys must be added in order.
func (l *Listed) Add(key string, create, mod int64) {
	l.entries = append(l.entries, kubeobject.Entry{Path: l.Layout.Path(key), Key: key, Create: create, Mod: mod})
}

// All implements [State].
func (l *Listed) All() iter.Seq[kubeobject.Entry] { return slices.Values(l.entries) }

// Value implements [State].
func (l *Listed) Value(e kubeobject.Entry, visit func([]byte) error) error {
	value, err := l.Get(e.Key)
	if err != nil {
		return fmt.Errorf("%s: %w", e.Key, err)
	}
	return visit(value)
}

// Object implements [State].
func (l *Listed) Object(e kubeobject.Entry) (o *unstructured.Unstructured, err error) {
	err = l.Value(e, func(value []byte) (err error) {
		o, err = l.Decoder.Object(e.Key, value, e.Mod)
		return err
	})
	return o, err
}
