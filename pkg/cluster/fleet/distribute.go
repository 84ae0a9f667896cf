package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// UploadSource is a file on the workstation, or in the store of uploads of a node.
type UploadSource struct {
	File transport.File
	Node transport.Node // nil for the workstation; it need not be one of the receivers
}

// DistributeOptions configure Distribute. Each field may be nil.
type DistributeOptions struct {
	// Address returns the host name or IP address under which the other nodes reach a node, or "" if it is not known.
	Address  func(transport.Node) string
	Progress transport.Progress // receives the names by which Distribute knows the nodes
	Warn     func(error)        // receives the reason why a node needs the workstation's link; one call at a time
	Passing  func()             // is called once if a node has the file, before the others get it from there
}

// Distribute brings the file to the nodes, and returns its path on each of them.
func Distribute(ctx context.Context, nodes map[string]transport.Node, s UploadSource, o DistributeOptions) (map[string]string, error) {
	var all []*receiver
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		all = append(all, &receiver{node: nodes[name], named: named{name, o.Progress}})
	}
	if err := (&distribution{DistributeOptions: o, source: s}).run(ctx, all); err != nil {
		return nil, s.explain(ctx, err)
	}
	paths := map[string]string{}
	for _, r := range all {
		paths[r.name] = r.path
	}
	return paths, nil
}

// isImported reports whether the file is on a node, under the name that an upload would get.
func (s UploadSource) isImported() bool {
	return s.Node != nil && strings.HasSuffix(s.File.Path, "/"+s.File.StoredName())
}

// explain names the sending node instead of the receivers if its own copy is damaged.
func (s UploadSource) explain(ctx context.Context, err error) error {
	if !errors.Is(err, transport.ErrDigest) || !s.isImported() {
		return err
	}
	if a, failed := transport.Stored(ctx, s.Node, s.File); failed != nil || a.Complete {
		return err
	}
	return hint.New(fmt.Errorf("%s: %s has changed since it was checked%.0w", s.Node.Name(), s.File.Path, transport.ErrDigest),
		"check the disk and memory of the node: dmesg")
}

// receiver is a node that needs the file.
type receiver struct {
	named
	node transport.Node
	have int64  // bytes that it had at the start
	path string // "" until it has the complete file
}

// eachLacking calls do concurrently for the receivers that lack the file.
func eachLacking(all []*receiver, do func(*receiver) error) error {
	errs := task.Map(all, func(r *receiver) error {
		if r.path != "" {
			return nil
		}
		return do(r)
	})
	return errors.Join(errs...)
}

// distribution is one call of Distribute.
type distribution struct {
	DistributeOptions
	source  UploadSource
	warning sync.Mutex
}

func (d *distribution) run(ctx context.Context, all []*receiver) error {
	if d.source.Node != nil {
		d.skipHolder(all)
		if host := d.address(d.source.Node); host != "" {
			return d.pass(ctx, d.source, host, all)
		}
	}

	hosts := map[*receiver]string{}
	candidates := slices.DeleteFunc(slices.Clone(all), func(r *receiver) bool {
		hosts[r] = d.address(r.node)
		return hosts[r] == ""
	})
	if len(all) == 1 || len(candidates) == 0 {
		return eachLacking(all, func(r *receiver) error { return d.upload(ctx, r) })
	}

	if err := eachLacking(all, func(r *receiver) error { return d.inspect(ctx, r) }); err != nil {
		return err
	}
	first := slices.MaxFunc(candidates, func(a, b *receiver) int { return cmp.Compare(a.have, b.have) })
	if first.path == "" {
		if err := d.upload(ctx, first); err != nil {
			return err
		}
	}

	holder := UploadSource{File: d.source.File, Node: first.node}
	holder.File.Path = first.path
	return d.pass(ctx, holder, hosts[first], all)
}

// skipHolder marks the node that has imported the file as complete, so that it does not hash the file again.
func (d *distribution) skipHolder(all []*receiver) {
	file := d.source.File
	for _, r := range all {
		if r.node.Name() == d.source.Node.Name() && d.source.isImported() {
			r.path = file.Path
			r.Sent(r.name, file.Size, file.Size)
		}
	}
}

func (d *distribution) address(n transport.Node) string {
	if d.Address == nil {
		return ""
	}
	return d.Address(n)
}

// inspect finds out how much of the file a node has.
func (d *distribution) inspect(ctx context.Context, r *receiver) error {
	a, err := transport.Stored(ctx, r.node, d.source.File)
	r.have = a.Have
	if a.Complete {
		r.path = a.Path
		r.Sent(r.name, a.Have, d.source.File.Size)
	}
	return err
}

func (d *distribution) upload(ctx context.Context, r *receiver) (err error) {
	r.path, err = d.source.Send(ctx, r.node, r)
	return err
}

// pass lets the nodes get the file from the holder, whose address is host. If a node cannot, pass uploads the rest.
func (d *distribution) pass(ctx context.Context, holder UploadSource, host string, all []*receiver) error {
	if d.Passing != nil {
		d.Passing()
	}
	return eachLacking(all, func(r *receiver) (err error) {
		r.path, err = transport.Pass(ctx, holder.Node, host, r.node, holder.File, r)
		if err == nil || ctx.Err() != nil || errors.Is(err, transport.ErrConnection) || errors.Is(err, durable.ErrNoSpace) {
			return err
		}
		if d.Warn != nil {
			d.warning.Lock()
			d.Warn(fmt.Errorf("%s cannot get the snapshot from %s, so this machine sends it: %w", r.name, holder.Node.Name(), err))
			d.warning.Unlock()
		}
		return d.upload(ctx, r)
	})
}

// Send copies the file to one node over the workstation's link, and returns its path there. p may be nil.
func (s UploadSource) Send(ctx context.Context, to transport.Node, p transport.Progress) (string, error) {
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
