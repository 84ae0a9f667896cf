package lab

import (
	"path/filepath"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// ChangeData changes a value in the database of a stopped etcd, like defective memory or a bug in etcd.
// When etcd starts, it detects that the other members have a different value.
func (n *Node) ChangeData(t etcdtest.T) {
	t.Helper()
	n.ChangeValue(t, "")
}

// ChangeValue is like ChangeData, but only considers the keys with a prefix.
func (n *Node) ChangeValue(t etcdtest.T, prefix string) {
	t.Helper()
	path := filepath.Join(n.Disk(n.dataDir(t)), "member/snap/db")
	n.StopControlPlane(t)
	etcdtest.ChangeValue(t, path, prefix)
	n.StartControlPlane(t)
}

// Accuse raises the alarm that etcd raises when it detects such a difference in a running member.
func (n *Node) Accuse(t etcdtest.T) {
	t.Helper()
	pki := n.Disk("/etc/kubernetes/pki/etcd")
	tls, err := transport.TLSInfo{CertFile: pki + "/peer.crt", KeyFile: pki + "/peer.key", TrustedCAFile: pki + "/ca.crt"}.ClientConfig()
	if err != nil {
		t.Fatalf("%v", err)
	}
	endpoint := "https://" + n.Address(t) + ":2379"
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, TLS: tls, DialTimeout: 10 * time.Second})
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer client.Close()
	own, err := client.Status(t.Context(), endpoint)
	if err == nil {
		_, err = pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(),
			&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: own.Header.GetMemberId(), Alarm: pb.AlarmType_CORRUPT})
	}
	if err != nil {
		t.Fatalf("%v", err)
	}
}
