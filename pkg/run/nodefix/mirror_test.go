package nodefix

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const kubeadmManifests = "../../../test/tools/kubeadm/testdata/plain/manifests"

// onLoopback replaces the address in kubeadm's manifests by 127.0.0.1, which this machine has.
func onLoopback(text string) string { return strings.ReplaceAll(text, "198.51.100.11", "127.0.0.1") }

// nodeWith returns a node that has the manifests in a directory, and no kubelet.
func nodeWith(t *testing.T, dir string) *Node {
	t.Helper()
	folder, err := staticpod.Read(dir)
	kit.Must(t, err)
	facts := &node.Facts{Hostname: "cp1", Setup: nodesetup.Default()}
	facts.Manifests.Folder = folder
	facts.Kubelet.Err = controlplane.ErrNoKubelet

	etcd, err := folder.Component("etcd")
	facts.Etcd.Err = err
	if err == nil {
		facts.Etcd = node.EtcdOf(etcd)
	}
	return &Node{Facts: facts, Report: new(topology.Report), Host: kubeadm.Node{Root: t.TempDir()}}
}

// mirrorOf returns kubeadm's pod of a component after a replacement in its image and its command, which spaces separate.
func mirrorOf(t *testing.T, component, old, by string) *kubeadm.Mirror {
	t.Helper()
	file, _, err := nodeWith(t, kubeadmManifests).Component(component)
	kit.Must(t, err)
	c, err := file.Manifest.Program(component)
	kit.Must(t, err)

	text := onLoopback(c.Image + " " + strings.Join(c.Words(), " ") + " END")
	if !strings.Contains(text, old) {
		t.Fatalf("%s has no %q", text, old)
	}
	words := strings.Fields(strings.TrimSuffix(strings.Replace(text, old, by, 1), "END"))
	return &kubeadm.Mirror{Image: words[0], Words: words[1:], Ready: true}
}

// TestForgedMirror checks which mirror pods may become manifests on a node that has lost all of them.
func TestForgedMirror(t *testing.T) {
	t.Parallel()
	const (
		etcd, server, manager = nodesetup.EtcdComponent, nodesetup.APIServerComponent, nodesetup.ControllerManagerComponent
		unconfirmed           = "neither the node nor kubeadm-config confirms"
		stored                = `{apiVersion: kubeadm.k8s.io/v1beta4, kubernetesVersion: v1.37.2, etcd: {local: {imageRepository: mirror.example/coreos}},
  apiServer: {extraArgs: [{name: oidc-issuer-url, value: "https://login.example"}], extraVolumes: [{name: a, hostPath: /a, mountPath: /audit}]}}`
	)
	n := nodeWith(t, t.TempDir())
	n.Runtime.Pods = []cri.Pod{
		{Name: "etcd-cp1", Static: true, Containers: []cri.Container{{Image: "registry.k8s.io/etcd:3.6.5-0"}}},
		{Name: "etcd-cp1", Containers: []cri.Container{{Image: "foreign.example/etcd:3.6.5-0"}}},
	}

	for _, tc := range []struct{ component, old, by, refusal string }{
		{etcd, "", "", ""},
		{server, "", "", ""},
		{manager, "", "", ""},
		{nodesetup.SchedulerComponent, "", "", ""},
		{etcd, "registry.k8s.io", "mirror.example/coreos", ""},
		{etcd, "END", "--quota-backend-bytes 8589934592 --auto-tls=false --enable-pprof", ""},
		{server, "END", "--encryption-provider-config=/etc/kubernetes/enc.yaml --audit-log-path=/var/log/audit/a.log", ""},
		{server, "END", "--audit-policy-file=/audit/policy.yaml --oidc-issuer-url=https://login.example", ""},
		{server, "END", "--etcd-servers-overrides=/events#https://a:1;https://b:1", ""},
		{server, "v1.37", "v1.36", ""},

		{etcd, "registry.k8s.io", "foreign.example", unconfirmed},
		{etcd, "registry.k8s.io", "registry.k8s.io/e2e-test-images", unconfirmed},
		{etcd, "/etcd:", "/busybox:", unconfirmed},
		{etcd, " etcd ", "@sha256:0123 etcd ", unconfirmed},
		{server, "v1.37", "v1.20", "the cluster's version"},
		{etcd, " etcd ", " /var/lib/etcd/etcd ", "does not begin with"},

		{etcd, "--listen-client-urls=", "--listen-client-urls=http://0.0.0.0:1,", unconfirmed},
		{etcd, "END", "--listen-client-http-urls http://0.0.0.0:1", unconfirmed},
		{etcd, "END", "-listen-peer-urls=http://0.0.0.0:1", unconfirmed},
		{etcd, "--listen-client-urls=", "--other=", "lacks --listen-client-urls"},
		{etcd, "--trusted-ca-file=", "--other=", "lacks --trusted-ca-file"},
		{etcd, "--peer-trusted-ca-file=", "--other=", "lacks --peer-trusted-ca-file"},
		{etcd, "--trusted-ca-file=", "--log-level --trusted-ca-file=", "as its value"},
		{etcd, "--trusted-ca-file=", "--log-level --force-new-cluster=true --trusted-ca-file=", "as its value"},
		{etcd, "END", "--trusted-ca-file=/etc/kubernetes/pki/ca.crt", unconfirmed},
		{etcd, "END", "--peer-auto-tls", unconfirmed},
		{etcd, "END", "--config-file=/etc/hosts", unconfirmed},
		{etcd, "END", "--log-outputs=stderr,/etc/cron.d/job", unconfirmed},

		{server, "Node,RBAC", "RBAC,AlwaysAllow", unconfirmed},
		{server, "END", "--authorization_mode=AlwaysAllow", unconfirmed},
		{server, "--authorization-mode=", "--other=", "lacks --authorization-mode"},
		{server, "--etcd-servers=https", "--etcd-servers=http", unconfirmed},
		{server, "END", "--etcd-servers-overrides=/secrets#http://a:1", unconfirmed},
		{server, "END", "--requestheader-client-ca-file=/etc/kubernetes/pki/ca.crt", unconfirmed},
		{server, "END", "--token-auth-file=/etc/../var/lib/kubelet/pods/1/tokens", unconfirmed},
		{server, "END", "--audit-log-path=/etc/kubernetes/manifests/a.log", unconfirmed},
		{server, "END", "--oidc-issuer-url=https://foreign.example", unconfirmed},
		{manager, "END", "--master=http://foreign.example", unconfirmed},
		{manager, "END", "--cluster-signing-cert-file=/etc/kubernetes/pki/etcd/ca.crt", unconfirmed},
	} {
		mirror := mirrorOf(t, tc.component, tc.old, tc.by)
		err := n.trustedFor(tc.component, []byte(stored), nil).check(mirror.Container(tc.component))
		if (err == nil) != (tc.refusal == "") || !strings.Contains(fmt.Sprint(err), tc.refusal) {
			t.Errorf("%s with %q: %v", tc.component, tc.by, err)
		}
	}
}

func TestUnknownIssuerIsLeftOut(t *testing.T) {
	t.Parallel()
	words := []string{"kube-apiserver", "--oidc-issuer-url", "https://login.example", "--v=2", "--oidc-client-id=a"}
	kept := new(trusted).withoutUnknownIssuer(words)
	if !slices.Equal(kept, []string{"kube-apiserver", "--v=2"}) {
		t.Errorf("kept %q", kept)
	}

	known := trusted{words: []string{"--oidc-issuer-url=https://login.example"}}
	if kept := known.withoutUnknownIssuer(words); !slices.Equal(kept, words) {
		t.Errorf("with a trusted issuer: %q", kept)
	}
}

// TestRevert reverts a manifest of etcd whose mistake hides its flags.
func TestRevert(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(kubeadmManifests, "etcd.yaml"))
	kit.Must(t, err)
	original := onLoopback(string(text))
	dir := filepath.Join(t.TempDir(), "manifests")
	file := filepath.Join(dir, "etcd.yaml")
	mistyped := strings.Replace(original, "- --name=", "- name=", 1)
	kit.Must(t, os.Mkdir(dir, 0o700), os.WriteFile(file, []byte(mistyped), 0o600))

	n := nodeWith(t, dir)
	n.Data.Dir.Path = nodesetup.DefaultDataDir
	n.Data.Source = evidence.Source{MemberID: 1, Members: []schema.Member{{ID: 1, Name: "cp1", PeerURLs: []string{"https://127.0.0.1:2380"}}, {ID: 2}}}
	known := n.trustedFor("etcd", nil, nil)

	for _, forged := range []*kubeadm.Mirror{mirrorOf(t, "etcd", "registry.k8s.io", "foreign.example"), mirrorOf(t, "etcd", "END", "--auto-tls")} {
		if _, err := n.revertTo(t.Context(), known, forged); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "confirms") {
			t.Errorf("with %+v: %v", forged, err)
		}
	}

	change, err := n.revertTo(t.Context(), known, mirrorOf(t, "etcd", "END", "--force-new-cluster"))
	kit.Must(t, err)
	kit.Must(t, change.Do(t.Context(), t.TempDir()))
	if now, err := os.ReadFile(file); err != nil || string(now) != original {
		t.Errorf("the manifest is not the original one: %v\n%s", err, now)
	}
}
