package preflight

import (
	"context"
	"errors"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// EtcdServes reports whether the node's etcd answers and has a leader.
func EtcdServes(facts *node.Facts) bool {
	return facts.Live.Err == nil && facts.Live.Status.Leader != 0
}

// StoppedKubelet reports whether the kubelet of the node's static pods is stopped, and its unit can be started. disabled is true
// if it would also be stopped after a boot. minikube starts its kubelet itself.
func StoppedKubelet(ctx context.Context, facts *node.Facts) (stopped, disabled bool) {
	if !errors.Is(facts.Kubelet.Err, controlplane.ErrNoKubelet) || !facts.Static() {
		return false, false
	}
	unit, err := controlplane.KubeletUnit().Status(ctx)
	ended := unit.Active == "inactive" || unit.Active == "failed"
	stopped = err == nil && unit.Load == "loaded" && ended && !unit.Queued
	return stopped, stopped && unit.Disabled && !facts.Setup.InstalledBy(nodesetup.Minikube)
}

// ServesData reports whether the node's etcd or API server serves the cluster's data.
func ServesData(ctx context.Context, facts *node.Facts, host kubeadm.Node) bool {
	return !facts.Live.Emptied && (EtcdServes(facts) || APIServes(ctx, facts, host))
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
