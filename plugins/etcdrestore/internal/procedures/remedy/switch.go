package remedy

import (
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/fleet"
)

// StopMembers stops the members in Stop.
func (r *Remedy) StopMembers(ctx context.Context, f *fleet.Fleet) error {
	return r.onEach(ctx, f, r.Stop, "stopping etcd", nodeapi.Client.StopEtcd)
}

// StartKubelets starts the kubelets in Start.
func (r *Remedy) StartKubelets(ctx context.Context, f *fleet.Fleet) error {
	return r.onEach(ctx, f, r.Start, "starting the kubelet", nodeapi.Client.StartKubelet)
}

func (r *Remedy) onEach(ctx context.Context, f *fleet.Fleet, names []string, what string, do func(nodeapi.Client, context.Context) error) error {
	if len(names) == 0 {
		return nil
	}
	f.Note(english.List(names) + ": " + what)
	var nodes []transport.Node
	for _, name := range names {
		nodes = append(nodes, f.Named(r.Plane.Node(name).Host))
	}
	_, errs := nodeapi.All(ctx, nodes, func(c nodeapi.Client, ctx context.Context) (struct{}, error) { return struct{}{}, do(c, ctx) })
	return errors.Join(errs...)
}
