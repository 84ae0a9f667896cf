package nodetest

import (
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// certificates is the directory of etcd's certificates in kubespray's clusters.
const certificates = "/etc/ssl/etcd/ssl"

// UnitTLS creates the certificates of an etcd that systemd runs, for the Config of a cluster.
func (n *Node) UnitTLS(t etcdtest.T) *etcdtest.TLS {
	t.Helper()
	if err := os.MkdirAll(n.Path(certificates), 0o700); err != nil {
		t.Fatalf("%v", err)
	}
	return etcdtest.WriteTLS(t, n.Path(certificates))
}

// HostUnit moves a member that was not started yet to the node. It writes the systemd service that kubespray creates for
// etcd, and the manifest of an API server that uses the member.
func (n *Node) HostUnit(t testing.TB, c *etcdtest.Cluster, m *etcdtest.Member) {
	t.Helper()
	certs := &etcdtest.TLS{Dir: n.Path(certificates)}
	m.DataDir = n.Path("/var/lib/etcd")
	path := func(file string) string { return strings.TrimPrefix(file, n.Root) }
	n.Write(t, "/etc/systemd/system/etcd.service", "[Service]\nType=notify\nEnvironmentFile=/etc/etcd.env\nExecStart=/usr/local/bin/etcd\n")
	n.Write(t, "/etc/etcd.env", strings.Join([]string{
		"ETCD_DATA_DIR=/var/lib/etcd", "ETCD_NAME=" + m.Name,
		"ETCD_ADVERTISE_CLIENT_URLS=" + m.ClientURL, "ETCD_LISTEN_CLIENT_URLS=" + m.ClientURL,
		"ETCD_INITIAL_ADVERTISE_PEER_URLS=" + m.PeerURL, "ETCD_INITIAL_CLUSTER=" + c.InitialCluster(),
		"ETCD_TRUSTED_CA_FILE=" + path(certs.CA()), "ETCD_CERT_FILE=" + path(certs.Cert("server")), "ETCD_KEY_FILE=" + path(certs.Key("server")),
		"ETCD_PEER_TRUSTED_CA_FILE=" + path(certs.CA()), "ETCD_PEER_CERT_FILE=" + path(certs.Cert("peer")), "ETCD_PEER_KEY_FILE=" + path(certs.Key("peer")), "",
	}, "\n"))
	n.Write(t, "/etc/kubernetes/manifests/kube-apiserver.yaml", `apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver, namespace: kube-system, labels: {component: kube-apiserver}}
spec:
  containers:
  - name: kube-apiserver
    image: registry.k8s.io/kube-apiserver:v1.37.2
    command: [kube-apiserver, "--etcd-servers=`+m.ClientURL+`", --etcd-cafile=`+path(certs.CA())+`,
      --etcd-certfile=`+path(certs.Cert("client"))+`, --etcd-keyfile=`+path(certs.Key("client"))+`]
    volumeMounts: [{name: etcd-certs-0, mountPath: `+certificates+`}]
  volumes: [{name: etcd-certs-0, hostPath: {path: `+certificates+`}}]
`)
}
