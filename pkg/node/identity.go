package node

import (
	"cmp"
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/internal/host/identity"
)

// authorities returns the digests of the CAs that kubeadm configures for API servers.
func (l *inspector) authorities() []string {
	text, err := l.node.ReadFile(l.node.PKI("ca.crt"))
	if err != nil {
		return nil
	}
	return identity.Authorities(text)
}

// system returns the UID of the namespace kube-system from a running etcd, or "".
func (m *Manifests) system(ctx context.Context, client *etcdclient.Client, endpoint string) string {
	prefix, _ := m.etcdPrefix()
	value, err := client.Value(ctx, endpoint, cmp.Or(prefix, standardPrefix)+"/namespaces/kube-system", 0)
	if err != nil {
		return ""
	}
	return identity.UID(value)
}
