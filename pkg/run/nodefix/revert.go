package nodefix

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// planRevert gives a component the image and the flags with which its pod was last ready.
func planRevert(ctx context.Context, n *Node, a decision.RevertManifest) (*Plan, error) {
	known := n.trustedFor(a.Component, n.StoredConfig(ctx, n.Host), n.copies(ctx, a.Component))
	return n.revertTo(ctx, known, n.Mirror(ctx, n.Host, a.Component))
}

func (n *Node) revertTo(ctx context.Context, known *trusted, mirror *kubeadm.Mirror) (*Plan, error) {
	component := known.component
	file, isUnit, err := n.Component(component)
	if err != nil {
		return nil, err
	}
	last, differs := n.LastWorking(component, mirror)
	if isUnit || !differs {
		return nil, refuse("the data shows no other settings with which %s has worked", component)
	}

	isEtcd := component == nodesetup.EtcdComponent
	if isEtcd { // the mirror pod may be from a start with this flag
		last = last.WithFlag("force-new-cluster", "")
	}
	edited, err := file.Manifest.WithContainer(last)
	if err != nil {
		return nil, err
	}

	err = known.check(last)
	if err == nil && isEtcd {
		err = n.checkEtcd(ctx, node.EtcdOf(staticpod.File{Manifest: edited}), mirror)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: the mirror pod of %s: %w", ErrRefused, component, err)
	}
	return n.newGuard(component, mirror).editGuarded(ctx, file, edited, "revert the image and the flags in "+file.Path)
}
