package nodefix

import (
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

const (
	apiServer  = nodesetup.APIServerComponent
	serverPath = nodesetup.DefaultManifests + "/kube-apiserver.yaml"
	oldCopy    = "/root/kube-apiserver.yaml.bak"

	keysPath = "/etc/kubernetes/keys/encryption.yaml"
	keysText = `{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration,
  resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]}`
	encrypts   = "--encryption-provider-config=/etc/keys/encryption.yaml"
	keysVolume = "/etc/kubernetes/keys:/etc/keys"

	audits      = "--audit-policy-file=/etc/audit-policy/policy.yaml"
	auditVolume = "/etc/kubernetes/audit:/etc/audit-policy"
)

// outage describes a node whose API server needs a repair. Its lists contain the settings for nodetest.KubeadmManifest.
type outage struct {
	manifest []string // nil: it is lost
	mirror   []string // nil: the data has no mirror pod
	files    map[string]string
	secret   string // the stored value of a Secret
	peers    []Peer
}

func serverWith(t *testing.T, settings ...string) string {
	t.Helper()
	return nodetest.KubeadmManifest(t, apiServer, settings...)
}

// inspect returns the facts of the node, which has no kubelet and no kubeadm.
func (o outage) inspect(t *testing.T, n *nodetest.Node) *Node {
	t.Helper()
	facts := node.Look(t.Context(), node.Config{Root: n.Node})
	facts.Setup.Kubelet.Node = "cp1"
	facts.Setup.Programs = n.Root
	facts.Kubelet.Err = controlplane.ErrNoKubelet
	return &Node{Facts: facts, Report: new(topology.Report), Host: n.Node, Circumstances: Circumstances{Peers: o.peers}}
}

// carryOut makes a change, and returns the API server's manifest.
func carryOut(t *testing.T, n *nodetest.Node, change *Plan) *staticpod.Manifest {
	t.Helper()
	kit.Must(t, change.Do(t.Context(), t.TempDir()))
	m, err := n.APIServerManifest()
	kit.Must(t, err)
	return m
}

func TestProbesFitAuthentication(t *testing.T) {
	t.Parallel()
	const config = "--authentication-config=/etc/kubernetes/pki/authentication.yaml"
	for _, tc := range []struct {
		flag, config string
		http         bool
	}{
		{"--anonymous-auth=true", "", true},
		{"--anonymous-auth=false", "", false},
		{config, "jwt: []", true},
		{config, "anonymous: {enabled: false}", false},
		{config, "anonymous: {enabled: true, conditions: [{path: /livez}]}", false},
		{config, "anonymous: {enabled: true, conditions: [{path: /livez}, {path: /readyz}]}", true},
	} {
		n := nodetest.New(t)
		n.WriteControlPlane(t)
		n.Write(t, "/etc/kubernetes/pki/authentication.yaml", tc.config)
		n.Write(t, oldCopy, serverWith(t, tc.flag))
		kit.Must(t, os.Remove(n.Path(serverPath)))

		change, err := planOf(t, outage{}.inspect(t, n), decision.RestoreManifest{Component: apiServer})
		kit.Must(t, err)
		text := string(carryOut(t, n, change).Bytes())
		if strings.Contains(text, "httpGet") != tc.http || strings.Contains(text, "tcpSocket") == tc.http {
			t.Errorf("with %s and %q:\n%s", tc.flag, tc.config, text)
		}
	}
}

// TestVolumesOfMirror adds the volumes for the flags of a mirror pod to kubeadm's pod.
func TestVolumesOfMirror(t *testing.T) {
	t.Parallel()
	n := nodetest.New(t)
	n.Write(t, "/etc/kubernetes/audit/policy.yaml", "kind: Policy")
	n.Write(t, "/tmp/policy.yaml", "kind: Policy")
	known := outage{}.inspect(t, n).trustedFor(apiServer, nil, nil)

	for volume, want := range map[string]string{auditVolume: "/etc/kubernetes/audit/policy.yaml", "/tmp:/etc/audit-policy": "", "/etc/gone:/etc/audit-policy": ""} {
		mirror, err := staticpod.Parse([]byte(serverWith(t, audits, volume)))
		var pod corev1.Pod
		kit.Must(t, err, yaml.Unmarshal([]byte(serverWith(t, audits)), &pod))
		refusal := known.mountFiles(&pod, mirror)
		m, err := manifestOf(&pod)
		kit.Must(t, err)
		if _, got, _ := m.FlagFile(apiServer, "audit-policy-file"); got != want || (refusal == nil) != (want != "") {
			t.Errorf("with %s, the file is %q: %v", volume, got, refusal)
		}
	}
}
