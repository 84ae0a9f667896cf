package kubeadm_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// nodeFiles contains the text of files by their paths on a node.
type nodeFiles map[string]string

// node returns a node with these files.
func (f nodeFiles) node(t *testing.T) kubeadm.Node {
	t.Helper()
	n := kubeadm.Node{Root: t.TempDir()}
	for name, text := range f {
		kit.Must(t, os.MkdirAll(filepath.Dir(n.Path(name)), 0o755))
		kit.Must(t, os.WriteFile(n.Path(name), []byte(text), 0o600))
	}
	return n
}

// staticPod returns a manifest with one volume, which has the same path in the container.
func staticPod(component, volume, dir string, flags ...string) string {
	return `apiVersion: v1
kind: Pod
metadata: {name: ` + component + `}
spec:
 containers: [{name: ` + component + `, image: "example.test/` + component + `:v1.2.3", command: ["` + strings.Join(append([]string{component}, flags...), `", "`) + `"],
  volumeMounts: [{name: ` + volume + `, mountPath: ` + dir + `}, {name: data, mountPath: /data}]}]
 volumes: [{name: ` + volume + `, hostPath: {path: ` + dir + `}}, {name: data, hostPath: {path: /disk/etcd}}]`
}

const manifests = "/etc/kubernetes/manifests/"

// Each source is enough, because an outage may have removed the other sources.
func TestCertificatesDir(t *testing.T) {
	t.Parallel()
	const dir = "/var/lib/installer/certs"
	server := staticPod("kube-apiserver", "k8s-certs", dir, "--client-ca-file="+dir+"/own/ca.crt")
	kubelet := "authentication: {x509: {clientCAFile: " + dir + "/ca.crt}}\n"
	for name, tc := range map[string]struct {
		files nodeFiles
		want  string
	}{
		"nothing":                     {nodeFiles{}, nodesetup.DefaultCertificates},
		"the API server's volume":     {nodeFiles{manifests + "kube-apiserver.yaml": server}, dir},
		"the API server's flag":       {nodeFiles{manifests + "a": staticPod("kube-apiserver", "own", dir, "--client-ca-file="+dir+"/ca.crt")}, dir},
		"the controller manager":      {nodeFiles{manifests + "a": staticPod("kube-controller-manager", "k8s-certs", dir+"/")}, dir},
		"etcd's volume":               {nodeFiles{manifests + "etcd.yaml": staticPod("etcd", "etcd-certs", dir+"/etcd")}, dir},
		"etcd's flag":                 {nodeFiles{manifests + "etcd.yaml": staticPod("etcd", "own", dir, "--trusted-ca-file="+dir+"/etcd/ca.crt")}, dir},
		"a manifest that a run moved": {nodeFiles{"/etc/kubernetes/etcd-restore/20270101-000000-abcd/kube-apiserver.yaml": server}, dir},
		"another manifest directory":  {nodeFiles{nodesetup.DefaultKubeletConfig: "staticPodPath: /pods", "/pods/a": server}, dir},
		"the kubelet's client CA":     {nodeFiles{nodesetup.DefaultKubeletConfig: kubelet, dir + "/sa.key": ""}, dir},
		"a client CA of the user":     {nodeFiles{nodesetup.DefaultKubeletConfig: kubelet, dir + "/ca.crt": ""}, nodesetup.DefaultCertificates},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := tc.files.node(t)
			if got := n.PKI("ca.crt"); got != n.Path(tc.want+"/ca.crt") {
				t.Errorf("the CA certificate is %s, want it in %s", got, tc.want)
			}
		})
	}
}

func TestSetupWithoutAnyDefault(t *testing.T) {
	t.Parallel()
	got := nodeFiles{
		"/etc/systemd/system/kubelet.service": "[Service]\nEnvironmentFile=/opt/k/env\nExecStart=/opt/k/bin/kubelet $ARGS\n",
		"/opt/k/env": "ARGS=\"--config=/opt/k/config --kubeconfig /opt/k/kubeconfig \\\n--root-dir=/disk/k --cert_dir=/opt/k/pki " +
			"--hostname-override=Other --image-service-endpoint=unix:///run/shim.sock\"\n",
		"/opt/k/bin/kubeadm":           "",
		"/opt/k/config":                "staticPodPath: pods\ncontainerRuntimeEndpoint : unix:///run/cri-dockerd.sock\n",
		nodesetup.DefaultKubeletConfig: "staticPodPath: /not/read\n",
		"/opt/k/pods/etcd": staticPod("etcd", "etcd-certs", "/certs/etcd", "--data-dir=/data", "--listen-client-urls=https://[::1]:12379",
			"--cert-file=/certs/etcd/s.pem", "--key-file=/certs/etcd/s.key", "--trusted-ca-file=/certs/etcd/clients.pem",
			"--peer-cert-file=/certs/etcd/p.pem", "--peer-key-file=/certs/etcd/p.key", "--peer-trusted-ca-file=/certs/etcd/peers.pem"),
		"/opt/k/pods/server": staticPod("kube-apiserver", "k8s-certs", "/certs",
			"--etcd-certfile=/certs/c.pem", "--etcd-keyfile=/certs/c.key", "--etcd-cafile=/certs/servers.pem"),
		"/opt/k/pods/manager": staticPod("kube-controller-manager", "k8s-certs", "/certs",
			"--leader-elect-resource-name=manager", "--leader-elect-resource-namespace=leases"),
		"/opt/k/pods/scheduler": staticPod("kube-scheduler", "config", "/config", "--leader-elect=true", "--leader-elect=false"),
	}.node(t).Setup()

	want := &nodesetup.Setup{
		Manifests: "/opt/k/pods", Certificates: "/certs", Programs: "/opt/k/bin",
		Etcd: nodesetup.Etcd{
			DataDir:   "/disk/etcd",
			Server:    nodesetup.Certificate{Cert: "/certs/etcd/s.pem", Key: "/certs/etcd/s.key", CA: "/certs/servers.pem"},
			Peer:      nodesetup.Certificate{Cert: "/certs/etcd/p.pem", Key: "/certs/etcd/p.key", CA: "/certs/etcd/peers.pem"},
			APIServer: nodesetup.Certificate{Cert: "/certs/c.pem", Key: "/certs/c.key", CA: "/certs/etcd/clients.pem"},
			InPod:     nodesetup.Certificate{Cert: "/certs/etcd/s.pem", Key: "/certs/etcd/s.key", CA: "/certs/etcd/clients.pem"},
			Endpoint:  "https://[::1]:12379",
		},
		Kubelet: nodesetup.Kubelet{
			Node: "other", Config: "/opt/k/config", Kubeconfig: "/opt/k/kubeconfig", RootDir: "/disk/k", CertDir: "/opt/k/pki",
			Files:           []string{"/etc/systemd/system/kubelet.service", "/opt/k/env", "/opt/k/config"},
			RuntimeEndpoint: "unix:///run/cri-dockerd.sock", ImageEndpoint: "unix:///run/shim.sock",
		},
		Versions: nodesetup.Versions{Kubernetes: "1.2.3", Etcd: "1.2.3"},
		Elections: []nodesetup.Election{
			{Component: "kube-controller-manager", Namespace: "leases", Lease: "manager"},
			{Component: "kube-scheduler", Namespace: "kube-system", Lease: "kube-scheduler", Disabled: true},
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestEmptyNodeHasDefaults(t *testing.T) {
	t.Parallel()
	if diff := cmp.Diff(nodesetup.Default(), nodeFiles{}.node(t).Setup()); diff != "" {
		t.Error(diff)
	}
}

func TestReadKeepsItsResult(t *testing.T) {
	t.Parallel()
	n := nodeFiles{manifests + "a": staticPod("kube-apiserver", "k8s-certs", "/certs")}.node(t)
	read := n.Read()
	kit.Must(t, os.Remove(n.Path(manifests+"a")))
	if before, now := read.Setup().Certificates, n.Setup().Certificates; before != "/certs" || now != nodesetup.DefaultCertificates {
		t.Errorf("the node that was read has %s, and the other one %s", before, now)
	}
}

func TestEtcdctlFitsTheContainer(t *testing.T) {
	t.Parallel()
	etcd := staticPod("etcd", "etcd-certs", "/certs", "--trusted-ca-file=/certs/ca", "--peer-trusted-ca-file=/certs/ca",
		"--peer-cert-file=/certs/server", "--peer-client-cert-file=/certs/client", "--peer-client-key-file=/certs/key")
	etcd = strings.Replace(etcd, "volumeMounts:", "env: [{name: ETCDCTL_CACERT, value: /certs/ca}], volumeMounts:", 1)

	got := nodeFiles{manifests + "etcd.yaml": etcd}.node(t).Setup().Etcdctl("alarm list")
	if want := "etcdctl --cert /certs/client --key /certs/key alarm list"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestElectionInConfiguration(t *testing.T) {
	t.Parallel()
	const config = "leaderElection: {leaderElect: false, resourceName: own, leaseDuration: 40s}\n"
	for flag, disabled := range map[string]bool{"--v=2": true, "--leader-elect=true": false} {
		pod := staticPod("kube-scheduler", "config", "/config", "--config=/config/scheduler.yaml", flag)
		got := nodeFiles{manifests + "a": pod, "/config/scheduler.yaml": config}.node(t).Setup().Elections
		want := []nodesetup.Election{{Component: "kube-scheduler", Namespace: "kube-system", Lease: "own", LeaseSeconds: 40, Disabled: disabled}}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: %s", flag, diff)
		}
	}
}
