package kubeadm_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

func TestInstaller(t *testing.T) {
	t.Parallel()
	const (
		none    = "none"
		unnamed = ""
		config  = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n---\nkind: ClusterConfiguration\n"
		runcmd  = "/var/lib/cloud/instance/scripts/runcmd"
		success = "kubeadm init && echo success > /run/cluster-api/bootstrap-success.complete\n"
	)
	etcd := func(head string) nodeFiles {
		return nodeFiles{manifests + "etcd.yaml": head + staticPod("etcd", "etcd-certs", "/certs/etcd")}
	}
	for name, tc := range map[string]struct {
		files nodeFiles
		want  string
	}{
		"no sign":                    {etcd(""), none},
		"another comment":            {etcd("# Ask before you change it.\n"), none},
		"a kubeconfig":               {nodeFiles{"/etc/kubernetes/admin.conf": "kind: Config\n"}, none},
		"a large file":               {nodeFiles{"/etc/kubernetes/dump.yaml": config + strings.Repeat("#", 1<<20)}, none},
		"cloud-init runs kubeadm":    {nodeFiles{runcmd: "kubeadm init\n"}, none},
		"usual hosts":                {nodeFiles{"/etc/hosts": "127.0.0.1 localhost\n"}, none},
		"a configuration of kubeadm": {nodeFiles{"/etc/kubernetes/kubeadm-config.yaml": config}, unnamed},
		"line ends":                  {nodeFiles{"/etc/kubernetes/cluster.yml": strings.ReplaceAll(config, "\n", "\r\n")}, unnamed},
		"Ansible":                    {etcd("# Ansible managed\n"), unnamed},
		"Puppet":                     {etcd("# This file is managed by Puppet. DO NOT EDIT.\n"), unnamed},
		"minikube":                   {nodeFiles{"/var/lib/minikube/certs/ca.crt": ""}, nodesetup.Minikube},
		"minikube in a container":    {nodeFiles{"/var/tmp/minikube/kubeadm.yaml": config, "/kind/old-ipv4": ""}, nodesetup.Minikube},
		"kind":                       {nodeFiles{"/kind/kubeadm.conf": config}, nodesetup.Kind},
		"Cluster API on kind":        {nodeFiles{"/run/cluster-api/placeholder": "", "/kind/kubeadm.conf": config}, nodesetup.ClusterAPI},
		"Cluster API after a reboot": {nodeFiles{runcmd: success}, nodesetup.ClusterAPI},
		"Cluster API with Ignition":  {nodeFiles{"/etc/kubeadm.sh": success}, nodesetup.ClusterAPI},
		"kubespray":                  {nodeFiles{"/etc/kubernetes/kubelet.env": `KUBELET_ARGS="--config=/etc/kubernetes/kubelet-config.yaml"`}, nodesetup.Kubespray},
		"KubeOne":                    {nodeFiles{"/etc/kubeone/proxy-env": ""}, nodesetup.KubeOne},
		"KubeKey":                    {nodeFiles{"/etc/hosts": "# kubekey hosts BEGIN\n"}, nodesetup.KubeKey},
		"Sealos":                     {nodeFiles{"/var/lib/sealos/data/default/etc/kubeadm-init.yaml": config}, nodesetup.Sealos},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := none
			if installer := tc.files.node(t).Setup().Installer; installer != nil {
				got = installer.Name
			}
			if got != tc.want {
				t.Errorf("the installer is %q, want %q", got, tc.want)
			}
		})
	}
}

// If the manifests are lost, only the installer's configuration names the data directory.
func TestStoredConfiguration(t *testing.T) {
	t.Parallel()
	const config = "kind: InitConfiguration\n---\r\nkind: ClusterConfiguration\ncertificatesDir: /certs/\netcd: {local: {dataDir: /mnt/etcd}}\n---\nkind: Other\n"
	for _, file := range []string{"/var/tmp/minikube/kubeadm.yaml", "/kind/kubeadm.conf", "/etc/kubernetes/kubeadm-config.yaml"} {
		s := nodeFiles{file: config}.node(t).Setup()
		if s.Certificates != "/certs" || s.Etcd.DataDir != "/mnt/etcd" {
			t.Errorf("%s: the certificates are in %s, and the data is in %s", file, s.Certificates, s.Etcd.DataDir)
		}

		s = nodeFiles{file: config, manifests + "etcd.yaml": staticPod("etcd", "etcd-certs", "/own/etcd", "--data-dir=/data")}.node(t).Setup()
		if s.Certificates != "/own" || s.Etcd.DataDir != "/disk/etcd" {
			t.Errorf("%s overrides the manifest with %s and %s", file, s.Certificates, s.Etcd.DataDir)
		}
	}
}
