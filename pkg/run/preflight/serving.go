package preflight

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// EtcdServes reports whether the node's etcd answers and has a leader.
func EtcdServes(facts *node.Facts) bool {
	return facts.Live.Err == nil && facts.Live.Status.Leader != 0
}

// APIServes reports whether the node's own API server is ready.
func APIServes(ctx context.Context, facts *node.Facts, host kubeadm.Node) bool {
	r := facts.Readiness
	switch {
	case r.Known && r.Err == nil:
		return true
	case r.NoEtcd, facts.Manifests.Err != nil: // an API server that has started without etcd accepts requests, but never answers
		return false
	}

	file, err := facts.Manifests.Folder.Component("kube-apiserver")
	if err != nil {
		return false
	}
	server, err := apiserver.LocalServer(file.Manifest)
	if err != nil {
		return false
	}

	client, err := apiserver.Dial(host.AdminConfigs()[0], apiserver.Options{Server: server})
	if err != nil {
		return false
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	return client.Ready(ctx) == nil
}
