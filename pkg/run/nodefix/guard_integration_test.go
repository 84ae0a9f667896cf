//go:build integration

package nodefix

import (
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// begin writes the node's files, and its data with a real etcd.
func (o outage) begin(t *testing.T) *nodetest.Node {
	t.Helper()
	n := nodetest.New(t)
	n.WriteControlPlane(t)
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	n.Host(t, c, c.Members[0])
	n.Write(t, keysPath, keysText)
	n.Write(t, "/etc/kubernetes/audit/policy.yaml", "kind: Policy")
	n.Write(t, serverPath, serverWith(t, o.manifest...))
	if o.manifest == nil {
		kit.Must(t, os.Remove(n.Path(serverPath)))
	}
	for path, text := range o.files {
		n.Write(t, path, text)
	}

	c.Start(t)
	values := map[string]string{"/registry/secrets/default/a": o.secret}
	if o.mirror != nil {
		var pod corev1.Pod
		kit.Must(t, yaml.Unmarshal([]byte(serverWith(t, o.mirror...)), &pod))
		pod.Annotations[corev1.MirrorPodAnnotationKey] = "1"
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		text, err := json.Marshal(pod)
		kit.Must(t, err)
		values["/registry"+kubeadm.MirrorKey(apiServer, "cp1")] = string(text)
	}
	for key, value := range values {
		_, err := c.Client(t).Put(t.Context(), key, value)
		kit.Must(t, err)
	}
	c.Stop(t)
	return n
}

func TestManifestKeepsSafeguards(t *testing.T) {
	t.Parallel()
	type action = func(*Node) (*Plan, error)
	var (
		restore action = func(n *Node) (*Plan, error) { return planOf(t, n, decision.RestoreManifest{Component: apiServer}) }
		revert  action = func(n *Node) (*Plan, error) { return planOf(t, n, decision.RevertManifest{Component: apiServer}) }
		move    action = func(n *Node) (*Plan, error) { return planOf(t, n, decision.MoveStray{File: "kube-apiserver.yaml.bak"}) }
		setFlag action = func(n *Node) (*Plan, error) {
			return planOf(t, n, decision.SetFlag{Component: apiServer, Name: "etcd-servers", Value: "https://127.0.0.2:2379"})
		}
	)
	copyWith := func(settings ...string) map[string]string {
		return map[string]string{oldCopy: serverWith(t, settings...)}
	}
	strayWith := func(settings ...string) map[string]string {
		return map[string]string{serverPath + ".bak": serverWith(t, settings...)}
	}
	plain, mistyped, encrypted := []string{}, []string{"--mistyped"}, []string{encrypts, keysVolume}
	encryptingPeer := []Peer{{"cp2", nodesetup.Safeguards{Encryption: keysPath}}}
	const sealed = "k8s:enc:aescbc:v1:a:text"

	for name, tc := range map[string]struct {
		outage
		action     action
		refusal    string
		encryption bool
		removed    string // the first line on the screen has this flag, whose loss is a risk
	}{
		"nothing to lose":       {outage: outage{files: copyWith()}, action: restore},
		"old copy and mirror":   {outage: outage{mirror: encrypted, files: copyWith()}, action: restore, encryption: true},
		"old copy and peer":     {outage: outage{peers: encryptingPeer, files: copyWith()}, action: restore, encryption: true},
		"mirror without a flag": {outage: outage{mirror: plain, peers: encryptingPeer, files: copyWith()}, action: restore, encryption: true},
		"old copy and data":     {outage: outage{secret: sealed, files: copyWith()}, action: restore, refusal: "encrypted objects"},
		"copy with old keys": {
			outage: outage{mirror: encrypted, files: copyWith("--encryption-provider-config=/etc/kubernetes/pki/sa.pub")}, action: restore, encryption: true,
		},
		"syntax error": {
			outage: outage{files: map[string]string{oldCopy: serverWith(t), serverPath: "[\n- --encryption-provider-config=" + keysPath}},
			action: restore, encryption: true,
		},
		"copy with a missing file":  {outage: outage{files: copyWith("--token-auth-file=/etc/kubernetes/pki/tokens.csv")}, action: restore, refusal: "tokens.csv"},
		"copy without a volume":     {outage: outage{files: copyWith(audits)}, action: restore, refusal: "in no volume"},
		"audit of the mirror":       {outage: outage{mirror: []string{audits, auditVolume}, files: copyWith()}, action: restore, removed: audits},
		"audit of a peer":           {outage: outage{peers: []Peer{{"cp2", nodesetup.Safeguards{Flags: []string{audits}}}}, files: copyWith()}, action: restore, removed: audits},
		"revert":                    {outage: outage{manifest: mistyped, mirror: plain}, action: revert},
		"revert with a peer":        {outage: outage{manifest: mistyped, mirror: plain, peers: encryptingPeer}, action: revert, encryption: true},
		"revert with data":          {outage: outage{manifest: slices.Concat(mistyped, encrypted), mirror: plain, secret: sealed}, action: revert, encryption: true},
		"revert of audit":           {outage: outage{manifest: []string{audits, auditVolume}, mirror: plain}, action: revert, removed: audits},
		"revert without a volume":   {outage: outage{manifest: mistyped, mirror: []string{audits, auditVolume}}, action: revert, refusal: "in no volume"},
		"flag with a peer":          {outage: outage{manifest: plain, peers: encryptingPeer}, action: setFlag, encryption: true},
		"stray file that encrypts":  {outage: outage{manifest: plain, files: strayWith(encrypted...)}, action: move, refusal: "lacks --encryption"},
		"stray file that audits":    {outage: outage{manifest: plain, files: strayWith(audits, auditVolume)}, action: move, removed: audits},
		"stray file that is weaker": {outage: outage{manifest: encrypted, files: strayWith()}, action: move, encryption: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := tc.begin(t)
			change, err := tc.action(tc.inspect(t, n))
			if tc.refusal != "" {
				if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), tc.refusal) || hint.Of(err) == "" {
					t.Fatalf("got %v, with the hint %q", err, hint.Of(err))
				}
				return
			}
			kit.Must(t, err)

			if change.Weakens != (tc.removed != "") || change.Weakens && !strings.HasPrefix(change.Lines[0], "- "+tc.removed) {
				t.Errorf("risk: %t, with the lines %q", change.Weakens, change.Lines)
			}
			file, err := kubeadm.EncryptionConfigPath(carryOut(t, n, change))
			if err != nil || (file == keysPath) != tc.encryption {
				t.Errorf("the encryption configuration is %q: %v", file, err)
			}
		})
	}
}

// TestMissingKeys follows the hint after a refusal, because only another node has the keys.
func TestMissingKeys(t *testing.T) {
	t.Parallel()
	const file = "/etc/kubernetes/pki/encryption.yaml"
	o := outage{peers: []Peer{{"cp2", nodesetup.Safeguards{Encryption: file}}}, files: map[string]string{oldCopy: serverWith(t)}}
	n := o.begin(t)
	if _, err := planOf(t, o.inspect(t, n), decision.RestoreManifest{Component: apiServer}); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), file) {
		t.Fatalf("got %v", err)
	}

	n.Write(t, file, keysText)
	change, err := planOf(t, o.inspect(t, n), decision.RestoreManifest{Component: apiServer})
	kit.Must(t, err)
	if got, err := kubeadm.EncryptionConfigPath(carryOut(t, n, change)); got != file {
		t.Errorf("the encryption configuration is %q: %v", got, err)
	}
}

// TestEditedMirrorIsShown compares the manifest from an edited mirror pod with a copy and with the last container.
func TestEditedMirrorIsShown(t *testing.T) {
	t.Parallel()
	o := outage{mirror: []string{"--v=4"}, files: map[string]string{oldCopy: serverWith(t, audits, auditVolume)}}
	n := o.inspect(t, o.begin(t))
	const image = "registry.k8s.io/kube-apiserver:v1.37.9"
	n.Runtime.Pods = []cri.Pod{{Name: "kube-apiserver-cp1", Static: true, Containers: []cri.Container{{Name: apiServer, Image: image}}}}

	s := n.newSearch(t.Context(), apiServer, n.Host.Path(serverPath))
	compared := s.compare(candidate{Manifest: s.mirror.Manifest(apiServer)})
	want := []string{"- " + audits, "- image " + image, "+ --v=4"}
	if !compared.weakens || !slices.EqualFunc(compared.words(), want, strings.HasPrefix) {
		t.Errorf("risk: %t, with the lines %q", compared.weakens, compared.words())
	}
}
