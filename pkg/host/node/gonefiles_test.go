package node

import (
	"maps"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestFilesInFlags(t *testing.T) {
	t.Parallel()
	m, err := staticpod.Parse([]byte(`apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver}
spec:
  volumes: [{name: pki, hostPath: {path: /etc/pki}}]
  containers:
  - name: kube-apiserver
    volumeMounts: [{name: pki, mountPath: /pki}]
    command:
    - kube-apiserver
    - --etcd-cafile=/pki/ca.crt
    - --encryption-provider-config=/pki/keys.yaml
    - --tls-sni-cert-key=/pki/sni.crt,/pki/sni.key:example.org
    - --audit-log-path=/pki/audit.log
    - --oidc-ca-file=/in/the/image.crt
`))
	kit.Must(t, err)

	want := map[string]string{"etcd-cafile": "/etc/pki/ca.crt", "encryption-provider-config": "/etc/pki/keys.yaml"}
	if got := maps.Collect(filesIn(m, "kube-apiserver")); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
