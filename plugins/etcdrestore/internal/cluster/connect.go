package cluster

import (
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
)

// connect connects to the nodes. If --ssh only names hosts of etcd, it connects to the control-plane nodes
// through helper pods, provided that their API server answers.
func connect(ctx context.Context, o *shared.ClusterOptions) (*shared.Nodes, error) {
	nodes, err := o.Connect(ctx)
	if err != nil || len(o.SSH) == 0 || !onlyEtcd(ctx, nodes.All) {
		return nodes, err
	}
	program, err := transport.OpenProgram(o.NodeProgram)
	if err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	plane, err := survey(ctx, o, nodes, shared.NodeTimeout, topology.Choice{})
	if err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	if plane.Kubernetes == nil || plane.Kubernetes.Unproven { // the kubeconfig may belong to another cluster
		return nodes, nil
	}
	var reached []string
	for _, n := range plane.Nodes {
		if n.Report != nil {
			reached = append(reached, n.Name, n.Report.Hostname)
		}
	}
	pods, err := o.ConnectPods(ctx, program, reached)
	switch {
	case ctx.Err() != nil:
		return nil, errors.Join(ctx.Err(), nodes.Close())
	case err != nil:
		for _, n := range plane.Kubernetes.Nodes {
			nodes.Failed = append(nodes.Failed, shared.Unreached{Name: n.Name, Err: err, Pod: true})
		}
	default:
		nodes.Add(pods)
	}
	return nodes, nil
}

// onlyEtcd reports whether all nodes have an etcd and no API server. A node that gives no answer may have both.
func onlyEtcd(ctx context.Context, nodes []transport.Node) bool {
	roles, errs := askAll[struct{ Etcd, APIServer bool }](ctx, nodes, "node", "role")
	for i, role := range roles {
		if errs[i] != nil || role.APIServer || !role.Etcd {
			return false
		}
	}
	return len(roles) > 0
}
