package undo

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const (
	workers  = 16  // requests at the same time
	listFrom = 100 // from this number of objects of one kind and namespace on, a list is cheaper than a request for each
	pageSize = 500
)

// each calls do for several items at a time, until it returns an error. do may only change its own item. tell may be
// nil.
func each(ctx context.Context, items []*Item, tell func(done, total int), do func(context.Context, *Item) error) error {
	group, working := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	var mu sync.Mutex
	done := 0
	for _, i := range items {
		if working.Err() != nil {
			break
		}
		group.Go(func() error {
			err := do(working, i)
			mu.Lock()
			defer mu.Unlock()
			if done++; tell != nil && err == nil {
				tell(done, len(items))
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// shelf identifies the objects that one list returns.
type shelf struct {
	kind      schema.GroupVersionKind
	namespace string
}

// read calls visit with the live object of each item, as each does. live is nil if the object does not exist. err is
// the API server's answer if that is unknown.
func (c *Cluster) read(ctx context.Context, items []*Item, tell func(done, total int), visit func(i *Item, live *unstructured.Unstructured, err error) error) error {
	shelves, at := map[shelf]map[string]*unstructured.Unstructured{}, map[*Item]shelf{}
	for _, i := range items {
		s := shelf{c.kindOf(i), i.Namespace}
		if at[i] = s; shelves[s] == nil {
			shelves[s] = map[string]*unstructured.Unstructured{}
		}
		shelves[s][i.Name] = nil
	}
	for s, objects := range shelves {
		if len(objects) < listFrom {
			delete(shelves, s)
		} else if err := c.list(ctx, s, objects); isAnswer(err) { // the user may only be allowed to get them
			delete(shelves, s)
		} else if err != nil {
			return err
		}
	}
	return each(ctx, items, tell, func(ctx context.Context, i *Item) error {
		if objects, listed := shelves[at[i]]; listed {
			return visit(i, objects[i.Name], nil)
		}
		live, err := c.get(ctx, at[i].kind, i.Namespace, i.Name)
		if err := ofConnection(err); err != nil {
			return err
		}
		return visit(i, live, err)
	})
}

// list fills in the objects whose names are keys of objects.
func (c *Cluster) list(ctx context.Context, s shelf, objects map[string]*unstructured.Unstructured) error {
	return c.visit(ctx, s, func(o *unstructured.Unstructured) {
		if _, wanted := objects[o.GetName()]; wanted {
			objects[o.GetName()] = o
		}
	})
}

// visit calls do for each object on a shelf.
func (c *Cluster) visit(ctx context.Context, s shelf, do func(*unstructured.Unstructured)) error {
	client, err := c.client(s.kind, s.namespace)
	if err != nil {
		return err
	}
	for options := (metav1.ListOptions{Limit: pageSize}); ; {
		page, err := client.List(ctx, options)
		if err != nil {
			return err
		}
		for _, o := range page.Items {
			do(&o)
		}
		if options.Continue = page.GetContinue(); options.Continue == "" {
			return nil
		}
	}
}
