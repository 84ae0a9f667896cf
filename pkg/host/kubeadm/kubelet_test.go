package kubeadm_test

import (
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/certtest"
)

// TestKubeletConfig reads the kubelet's certificate, which kubelet.conf names or contains.
func TestKubeletConfig(t *testing.T) {
	t.Parallel()
	const config = "current-context: c\ncontexts: [{name: b, context: {user: other}}, {name: c, context: {user: u}}]\nusers: [{name: u, user: {%s}}]\n"
	ca := certtest.New(t, lastYear, nextYear)
	cert, key := ca.Issue(t, lastYear, nextYear)
	const rotated = "/var/lib/kubelet/pki/kubelet-client-current.pem"
	inside := "client-certificate-data: " + base64.StdEncoding.EncodeToString(cert) + ", client-key-data: " + base64.StdEncoding.EncodeToString(key)
	for user, want := range map[string]string{
		"client-certificate: " + rotated + ", client-key: " + rotated: rotated,

		"client-certificate: pair.pem, client-key: pair.pem": "/etc/kubernetes/pair.pem",

		inside: "/etc/kubernetes/kubelet.conf",
	} {
		node := kubeadm.Node{Root: t.TempDir()}
		write(t, node.PKI("ca.crt"), ca.PEM)
		write(t, node.Path(want), append(cert, key...))
		write(t, node.KubeletConfig(), fmt.Appendf(nil, config, user))
		files := node.Certificates()[4]
		c, err := node.ReadCertificate(files)
		if err != nil || files.Cert != node.Path(want) {
			t.Errorf("got %s, %v, want %s", files.Cert, err, want)
			continue
		}
		if err := c.Check(now); err != nil {
			t.Error(err)
		}
	}
}

// TestKubeletElsewhere reads configurations that other installers have written, at the path in the kubelet's unit.
func TestKubeletElsewhere(t *testing.T) {
	t.Parallel()
	const folder = "/etc/systemd/system/kubelet.service"
	for name, files := range map[string]map[string]string{
		"kubespray": {
			folder:                        "[Service]\nEnvironmentFile=-/etc/kubernetes/kubelet.env\nExecStart=/usr/local/bin/kubelet $KUBELET_ARGS\n",
			"/etc/kubernetes/kubelet.env": "KUBELET_ARGS=\"--kubeconfig=/etc/kubernetes/kubelet.conf \\\n--config=/etc/kubernetes/kubelet-config.yaml\"\n",
		},
		"the hard way": {
			folder: "[Service]\n# once --config=/gone\nExecStart=/usr/local/bin/kubelet \\\n  --config=/etc/kubernetes/kubelet-config.yaml \\\n  --v=2\n",
		},
		"a drop-in": {
			"/lib/systemd/system/kubelet.service": "[Service]\nExecStart=/usr/bin/kubelet\n",
			folder + ".d/10-kubeadm.conf":         "[Service]\nEnvironment=\"KUBELET_CONFIG_ARGS=--config=/etc/kubernetes/kubelet-config.yaml\"\nExecStart=\nExecStart=/usr/bin/kubelet $KUBELET_CONFIG_ARGS\n",
		},
	} {
		node := kubeadm.Node{Root: t.TempDir()}
		write(t, node.Path("/etc/kubernetes/kubelet-config.yaml"), []byte("staticPodPath: /static\n"))
		for file, text := range files {
			write(t, node.Path(file), []byte(text))
		}
		if k, err := node.Kubelet(); err != nil || k.StaticPodPath != "/static" {
			t.Errorf("%s: %+v, %v", name, k, err)
		}
	}
}
