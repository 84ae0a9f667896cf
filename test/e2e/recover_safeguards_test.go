//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// testSafeguards loses the manifest of an API server that encrypts and audits, next to an older copy. Its keys are in the manifest
// directory, and its policy has another path in the container.
func (r *reader) testSafeguards(t *testing.T) {
	const (
		server = lab.ManifestDir + "/kube-apiserver.yaml"
		keys   = lab.ManifestDir + "/encryption.conf"
		policy = "/etc/kubernetes/audit/policy.yaml"
		audits = "--audit-policy-file=/etc/audit-policy/policy.yaml"
	)
	n := r.node
	n.Shell(t, "mkdir /etc/kubernetes/audit; cp "+server+" /root/kube-apiserver.yaml.bak")
	n.Write(t, policy, []byte("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]\n"), 0o600)
	n.Write(t, keys, []byte(`apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{resources: [secrets], providers: [{aescbc: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}, {identity: {}}]}]
`), 0o600)
	n.EditManifest(t, "kube-apiserver.yaml", strings.NewReplacer(
		"    - kube-apiserver\n", "    - kube-apiserver\n    - --encryption-provider-config="+keys+"\n    - --audit-log-path=-\n    - "+audits+"\n",
		"    volumeMounts:\n", "    volumeMounts:\n    - {name: keys, mountPath: "+keys+"}\n    - {name: audit, mountPath: /etc/audit-policy}\n",
		"  volumes:\n", "  volumes:\n  - {name: keys, hostPath: {path: "+keys+"}}\n  - {name: audit, hostPath: {path: /etc/kubernetes/audit}}\n",
	).Replace)
	r.awaitReadyMirror(t, audits)

	r.halt(t, "rm "+server)
	r.fixFiles(t, "of its mirror pod")
	requireText(t, string(n.Read(t, server)), "--encryption-provider-config="+keys, audits)
	r.work.Shell(t, "kubectl etcd-restore prune --yes "+strings.Join(r.work.SSH(), " "))
	n.Shell(t, "test -s "+keys)
	r.awaitReadyMirror(t, audits)

	r.halt(t, "rm "+server+" "+policy)
	r.awaitDiagnosis(t, "- "+audits)
	requireCode(t, refused, r.work.Run(t, "bash", "-c", r.recoverCommand()+" --yes --accept restart,reconfigure"))
	requireCode(t, done, r.work.Run(t, "bash", "-c", r.recoverCommand()+" --yes --accept restart,reconfigure,safeguards"))
	requireText(t, string(n.Read(t, server)), "--encryption-provider-config="+keys)
	n.Shell(t, "rm /root/kube-apiserver.yaml.bak")
}

// awaitReadyMirror waits until the API server's mirror pod is ready, and has a flag.
func (r *reader) awaitReadyMirror(t *testing.T, flag string) {
	t.Helper()
	const fields = `jsonpath={.spec.containers[0].command} ready={.status.conditions[?(@.type=="Ready")].status}`
	r.eventually(t, func(ctx context.Context) error {
		got, err := r.node.Try(ctx, "kubectl", kubeconfig, "-n", "kube-system", "get", "pod/kube-apiserver-"+r.node.Name, "-o", fields)
		if err == nil && (!strings.Contains(got.Stdout, flag) || !strings.Contains(got.Stdout, "ready=True")) {
			return fmt.Errorf("the mirror pod is not ready with %s: %s%s", flag, got.Stdout, got.Stderr)
		}
		return err
	})
}
