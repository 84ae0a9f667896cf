package kubediff

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// liveComparison compares the objects of one resource.
type liveComparison struct {
	Live
	Options
	index    *kubeobject.Index
	resource schema.GroupResource
	versions []version // empty: the resource is not served

	left    map[object]kubeobject.Entry // selected objects of the snapshot that were not found in the cluster yet
	changes []Change

	unread    int   // number of objects that have the revision of the snapshot, but whose content cannot be compared
	unreadErr error // the reason for one of them
}

// object identifies an object of the resource.
type object struct{ namespace, name string }

// namespace returns the namespace for requests, or "" for all.
func (c *liveComparison) namespace() string {
	if len(c.versions) > 0 && !c.versions[0].namespaced {
		return ""
	}
	return c.Namespace
}

func (c *liveComparison) compare(ctx context.Context) (_ []Change, err error) {
	c.left = map[object]kubeobject.Entry{}
	c.changes = nil
	c.unread = 0
	for e := range c.index.Of(c.resource) {
		if c.wants(e.Path) {
			c.left[object{e.Namespace, e.Name}] = e
		}
	}

	if len(c.versions) > 0 {
		err = c.read(ctx, c.version().GroupVersionResource)
	} else if len(c.left) > 0 {
		err = c.requireDeleted(ctx)
	}
	if err != nil && !apierrors.IsNotFound(err) { // the resource may have been removed in the meantime
		return nil, err
	}

	for _, e := range c.left {
		change, err := comparison{snapshot: c.index, Options: c.Options}.onlyIn(Restore, c.index, e)
		if err != nil {
			return nil, err
		}
		c.changes = append(c.changes, *change)
	}

	slices.SortFunc(c.changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return c.changes, nil
}

const (
	// pageTimeout is the time limit for one request.
	pageTimeout = 30 * time.Second
	// pageBytes limits the stored size of the objects in one page. Decoded, they take many times as much.
	pageBytes = 8 << 20
)

// read compares the objects in the cluster.
func (c *liveComparison) read(ctx context.Context, r schema.GroupVersionResource) error {
	limit := int64(kubeapi.PageSize)
	for _, e := range c.left {
		limit = min(limit, max(1, pageBytes/e.Size))
	}

	list := c.Dynamic.Resource(r).Namespace(c.namespace()).List
	return kubeapi.Pages(ctx, pageTimeout, metav1.ListOptions{Limit: limit}, list, func(page *unstructured.UnstructuredList) error {
		for _, o := range page.Items {
			if id := (object{o.GetNamespace(), o.GetName()}); c.wants(c.path(id)) {
				if err := c.add(ctx, id, &o); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func (c *liveComparison) path(id object) kubeobject.Path {
	return kubeobject.Path{Resource: c.resource, Namespace: id.namespace, Name: id.name}
}

// add adds the change for an object of the cluster.
func (c *liveComparison) add(ctx context.Context, id object, o *unstructured.Unstructured) error {
	e, found := c.left[id]
	delete(c.left, id)
	if !found {
		change := Change{Op: Remove, Path: c.path(id), Noise: IsNoise(c.path(id))}
		change.judge(o, c.Options)
		c.changes = append(c.changes, change)
		return nil
	}
	change, err := c.both(ctx, e, o)
	if change != nil {
		c.changes = append(c.changes, *change)
	}
	return err
}

var errNotServed = errors.New("the API server itself does not serve it, so it is unknown whether its objects exist")

// requireDeleted returns an error unless the CRD of a resource that is not served was deleted, and with it all objects.
// If an API or the versions of a CRD are only disabled, the objects remain in etcd. So do those of an aggregated API
// server, which never had a CRD.
func (c *liveComparison) requireDeleted(ctx context.Context) error {
	defines := func(e kubeobject.Entry) bool { return e.Name == c.resource.String() }
	if !slices.ContainsFunc(slices.Collect(c.index.Of(crds().GroupResource())), defines) {
		return errNotServed
	}

	_, err := c.Dynamic.Resource(crds()).Get(ctx, c.resource.String(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return errNotServed
}

// both returns the change for an object that exists in both states, or nil if it does not differ.
func (c *liveComparison) both(ctx context.Context, e kubeobject.Entry, was *unstructured.Unstructured) (*Change, error) {
	will, err := c.index.Object(e)
	if err != nil && !kubeobject.IsOfValue(err) {
		return nil, err
	}

	sameRevision := was.GetResourceVersion() == strconv.FormatInt(e.Mod, 10)
	if err == nil && sameRevision && SameWrite(will, was) {
		return nil, nil
	}
	if err == nil && will.GetAPIVersion() != was.GetAPIVersion() {
		was, err = c.convert(ctx, will.GetAPIVersion(), was)
	}

	change := &Change{Op: Alter, Path: e.Path, Key: e.Key, Noise: IsNoise(e.Path), Err: err}
	switch {
	case err != nil && sameRevision:
		c.unread++
		c.unreadErr = err
		return nil, nil
	case err != nil:
		return change, nil
	case len(Fields(will, was, true)) == 0:
		return nil, nil
	}
	change.compare(will, was, c.Options)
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
