//go:build e2e

package e2e

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/encryptiontest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Manual edits to the manifests, including encryption keys for Secrets, and an additional static pod are
// restored on a machine with another name and address. The next upgrade preserves the edits.
func TestRebuildByHand(t *testing.T) {
	s := setUp(t, lab.Options{})
	client := func() *encrypter {
		api, err := kubernetes.NewForConfig(s.config)
		kit.Must(t, err)
		return &encrypter{scene: s, secrets: api.CoreV1().Secrets("shop")}
	}
	client().encrypt(t, "secretbox", encryptiontest.NewKey("key1", 32))
	s.node.Shell(t, `mkdir /etc/audit; printf 'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n' >/etc/audit/policy.yaml`)
	s.node.EditManifest(t, "kube-apiserver.yaml", func(text string) string {
		return strings.NewReplacer(
			"    - kube-apiserver\n", "    - kube-apiserver\n    - --audit-policy-file=/etc/audit/policy.yaml\n    - --audit-log-path=/var/log/audit/log\n    - --max-requests-inflight=399\n",
			"    volumeMounts:\n", "    volumeMounts:\n    - {name: audit, mountPath: /etc/audit}\n    - {name: log, mountPath: /var/log/audit}\n",
			"  volumes:\n", "  volumes:\n  - {name: audit, hostPath: {path: /etc/audit, type: Directory}}\n  - {name: log, hostPath: {path: /var/log/audit}}\n",
		).Replace(text)
	})
	s.node.Write(t, "/etc/kubernetes/manifests/vip.yaml", []byte(`apiVersion: v1
kind: Pod
metadata: {name: vip, namespace: kube-system}
spec: {hostNetwork: true, containers: [{name: vip, image: "`+s.node.Image(t, "pause")+`"}]}
`), 0o600)
	hasEdits := func(context.Context) error {
		return errors.Join(hasFlag(t, s.node, "--audit-policy-file=/etc/audit/policy.yaml"), hasFlag(t, s.node, "--max-requests-inflight=399"))
	}
	s.eventually(t, hasEdits)
	s.wait(t, 2*time.Minute)
	s.node.Snapshot(t, snapshot)

	work := s.Workstation(t, programs())
	kept, read := work.Path("pki.age"), work.Path("archive-read.key")
	work.Shell(t, "cd "+work.Path("")+" && "+plugin+" archive keygen")
	work.Must(t, append([]string{plugin, "archive", "keep-pki", "--to", kept, "--archive-key", work.Path("archive-write.key"), "--yes"}, work.SSH()...)...)
	s.node.CopyTo(t, snapshot, work.Path("snapshot.db"))

	s.informer.Close() // the cluster that it watches is about to be destroyed
	s.Replace(t, 211, s.node)
	s.node.Must(t, "hostname", "second")
	work = s.Workstation(t, programs())
	r := work.Must(t, append([]string{
		plugin, "rebuild", filepath.Join(filepath.Dir(kept), "snapshot.db"), "--pki", kept, "--archive-key", read, "--assert-destroyed", "cp1", "--yes", strings.TrimSpace(anyMachine),
	}, work.SSH()...)...)
	t.Log(r.Stderr, r.Stdout)
	s.connect(t)
	s.requireUntainted(t)
	s.eventually(t, func(ctx context.Context) error { return client().readable(ctx, "secretbox") })
	s.eventually(t, hasEdits)
	s.kubectl(t, "wait", "-n", "kube-system", "pod/vip-second", "--for=condition=Ready", "--timeout=60s")

	version := strings.TrimSpace(s.node.Must(t, "kubeadm", "version", "-o", "short"))
	upgrade := s.node.Must(t, "kubeadm", "upgrade", "apply", version, "--yes", "--force", "--skip-phases=preflight,addon") // the lab has no CoreDNS
	if strings.Count(upgrade, "manifests of ") != 4 || strings.Count(upgrade, " are equal") != 4 {
		t.Errorf("an upgrade changes the manifests:\n%s", upgrade)
	}
}

// hasFlag returns an error if no API server with the flag is running on a node.
func hasFlag(t *testing.T, n *lab.Node, flag string) error {
	t.Helper()
	if n.Run(t, "pgrep", "-f", "^kube-apiserver .*"+flag).Code != 0 {
		return errors.New(n.Name + ": the API server was not started with " + flag)
	}
	return nil
}
