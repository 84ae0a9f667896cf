// Package spread brings one file into the store of uploads of several nodes.
package spread

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// Source is a file on the workstation, or in the store of uploads of a node.
type Source struct {
	File transport.File
	Node transport.Node // nil for the workstation; it need not be one of the receivers
}

// Options configure To.
type Options struct {
	Progress transport.Progress // receives the names by which To knows the nodes; may be nil
}

// To brings the file to the nodes, and returns its path on each of them.
func To(ctx context.Context, nodes map[string]transport.Node, s Source, o Options) (map[string]string, error) {
	names := slices.Sorted(maps.Keys(nodes))
	paths, errs := make([]string, len(names)), make([]error, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() { paths[i], errs[i] = s.Send(ctx, nodes[name], named{name, o.Progress}) })
	}
	all.Wait()
	byName := map[string]string{}
	for i, name := range names {
		byName[name] = paths[i]
	}
	return byName, errors.Join(errs...)
}

// Send copies the file to one node over the workstation's link, and returns its path there. p may be nil.
func (s Source) Send(ctx context.Context, to transport.Node, p transport.Progress) (string, error) {
	if s.Node == nil {
		return transport.Send(ctx, to, s.File, p)
	}
	return transport.Relay(ctx, s.Node, to, s.File, p)
}

// named reports progress under the caller's name for a node.
type named struct {
	name string
	to   transport.Progress // may be nil
}

// Sent implements transport.Progress.
func (n named) Sent(_ string, done, size int64) {
	if n.to != nil {
		n.to.Sent(n.name, done, size)
	}
}
