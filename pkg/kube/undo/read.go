package undo

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

const (
	workers   = 16  // requests at the same time
	listFrom  = 100 // from this number of objects of one kind and namespace on, a list is cheaper than a request for each
	pageSize  = 250 // objects in one page of such a list
	listShare = 5   // a list ends after this many objects for each wanted one
)

// each calls do for several items at a time, until it returns an error. do may only change its own item. tell receives
// the progress, and may be nil.
func each[T any](ctx context.Context, items []T, tell func(done, total int), do func(context.Context, T) error) error {
	var mu sync.Mutex
	done := 0
	return task.UntilError(ctx, workers, items, func(ctx context.Context, item T) error {
		err := do(ctx, item)
		mu.Lock()
		defer mu.Unlock()
		done++
		if tell != nil && err == nil {
			tell(done, len(items))
		}
		return err
	})
}

// shelf identifies the objects that one list returns.
type shelf struct {
	kind      schema.GroupVersionKind
	namespace string
}

// read calls visit with the live object of each item, as each does. live is nil if the object does not exist. err is
// the API server's answer if that is unknown.
func (c *Cluster) read(ctx context.Context, items []*Item, tell func(done, total int), visit func(i *Item, live *unstructured.Unstructured, err error) error) error {
	shelves := map[shelf]map[string]*Item{}
	for _, i := range items {
		s := shelf{c.kindOf(i), i.Namespace}
		if shelves[s] == nil {
			shelves[s] = map[string]*Item{}
		}
		shelves[s][i.Name] = i
	}

	if tell == nil {
		tell = func(int, int) {}
	}

	var rest []*Item
	listed := 0
	for s, wanted := range shelves {
		if len(wanted) >= listFrom {
			err := c.list(ctx, s, wanted, func(i *Item, live *unstructured.Unstructured) error {
				listed++
				tell(listed, len(items))
				return visit(i, live, nil)
			})
			if err != nil {
				return err
			}
		}
		rest = slices.AppendSeq(rest, maps.Values(wanted))
	}

	return each(ctx, rest, func(done, _ int) { tell(listed+done, len(items)) }, func(ctx context.Context, i *Item) error {
		live, err := c.get(ctx, c.kindOf(i), i.Namespace, i.Name)
		if err := ofConnection(err); err != nil {
			return err
		}
		return visit(i, live, err)
	})
}

// list calls visit for the wanted items, and removes them from wanted. Items remain if the list is refused or expires,
// or if most of its objects are not wanted.
func (c *Cluster) list(ctx context.Context, s shelf, wanted map[string]*Item, visit func(*Item, *unstructured.Unstructured) error) (failed error) {
	budget := listShare * len(wanted)
	err := c.visit(ctx, s, func(o *unstructured.Unstructured) bool {
		if i := wanted[o.GetName()]; i != nil {
			delete(wanted, i.Name)
			failed = visit(i, o)
		}
		budget--
		return failed == nil && budget > 0 && len(wanted) > 0
	})
	if failed != nil {
		return failed
	}
	if err != nil {
		return ofConnection(err)
	}
	if budget == 0 {
		return nil // the list may be incomplete, so the remaining objects may exist
	}

	for _, i := range wanted {
		if err := visit(i, nil); err != nil {
			return err
		}
	}
	clear(wanted)
	return nil
}

// visit calls do for each object on a shelf, until it returns false.
func (c *Cluster) visit(ctx context.Context, s shelf, do func(*unstructured.Unstructured) bool) error {
	client, err := c.client(s.kind, s.namespace)
	if err != nil {
		return err
	}
	for o, err := range pages(ctx, client, metav1.ListOptions{}) {
		if err != nil {
			return err
		}
		if !do(o) {
			return nil
		}
	}
	return nil
}

// pages returns the objects of a list, and keeps only one page in memory. An error ends the sequence.
func pages(ctx context.Context, client dynamic.ResourceInterface, options metav1.ListOptions) iter.Seq2[*unstructured.Unstructured, error] {
	return func(yield func(*unstructured.Unstructured, error) bool) {
		options.Limit = cmp.Or(options.Limit, pageSize)
		err := kubeapi.Pages(ctx, time.Minute, options, client.List, func(page *unstructured.UnstructuredList) error {
			for _, o := range page.Items {
				if !yield(&o, nil) {
					return errEnoughListed
				}
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnoughListed) {
			yield(nil, err)
		}
	}
}

var errEnoughListed = errors.New("the caller needs no more objects")

// once returns the result of ask, which it calls only once for a key after each learn.
func once[T any](c *Cluster, key any, ask func() (T, error)) (T, error) {
	stored, _ := c.answers.LoadOrStore(key, sync.OnceValues(ask))
	answer, _ := stored.(func() (T, error))
	return answer()
}

// lookUp returns a built-in object that many items may refer to, or nil if it does not exist. It must not be changed.
func (c *Cluster) lookUp(ctx context.Context, at kubeobject.Path) (*unstructured.Unstructured, error) {
	if at.Name == "" || len(content.IsPathSegmentName(at.Name))+len(content.IsPathSegmentName(at.Namespace)) > 0 {
		return nil, nil
	}
	return once(c, at, func() (*unstructured.Unstructured, error) {
		o, err := c.dynamic.Resource(at.Resource.WithVersion("v1")).Namespace(at.Namespace).Get(ctx, at.Name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return nil, nil
		}
		return o, err
	})
}
