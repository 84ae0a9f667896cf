package lab

import (
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// EtcdClient returns a client of the node's member, with kubeadm's certificates. The caller has to close it.
func (n *Node) EtcdClient(t etcdtest.T) *clientv3.Client {
	t.Helper()
	const pki = "/etc/kubernetes/pki/etcd/"
	info := transport.TLSInfo{TrustedCAFile: n.Disk(pki + "ca.crt"), CertFile: n.Disk(pki + "healthcheck-client.crt"), KeyFile: n.Disk(pki + "healthcheck-client.key")}
	config, err := info.ClientConfig()
	if err != nil {
		t.Fatalf("%v", err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + n.Address(t) + ":2379"}, TLS: config, DialTimeout: 10 * time.Second, Logger: zap.NewNop()})
	if err != nil {
		t.Fatalf("%v", err)
	}
	return client
}
