package cli

import (
	"bytes"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"k8s.io/client-go/util/cert"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestAssumeLocal(t *testing.T) {
	t.Parallel()
	serve := func(code int) *httptest.Server {
		s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
		t.Cleanup(s.Close)
		return s
	}
	healthy := serve(http.StatusOK)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: healthy.Certificate().Raw}) // it is its own CA
	machine := func(files ...string) Machine {
		m := Machine{Node: kubeadm.Node{Root: t.TempDir()}, IsRoot: true}
		for _, file := range files {
			kit.Must(t, cert.WriteCert(m.Node.Path("/etc/kubernetes/"+file), certificate))
		}
		return m
	}
	const apiServerCertificate = "pki/apiserver.crt"
	node := machine("manifests/kube-apiserver.yaml", apiServerCertificate)
	ownCA := " --token t --certificate-authority " + node.Node.PKI("apiserver.crt")
	minikube := machine("kubelet.conf", "../../certs/apiserver.crt", "../../certs/sa.key")
	kit.Must(t, cert.WriteCert(minikube.Node.Path("/var/lib/kubelet/config.yaml"), []byte("authentication: {x509: {clientCAFile: /certs/ca.crt}}")))
	otherCA := filepath.Join(t.TempDir(), "ca.crt")
	other, _, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	kit.Must(t, err, os.WriteFile(otherCA, other, 0o600))
	empty := filepath.Join(t.TempDir(), "empty.conf")
	noContext := filepath.Join(t.TempDir(), "other.conf")
	kit.Must(t, os.WriteFile(empty, nil, 0o600), os.WriteFile(noContext, []byte(withoutContext), 0o600))
	const down = "--server https://127.0.0.1:1"

	for name, c := range map[string]struct {
		machine Machine
		flags   string
		want    bool
	}{
		"no kubeconfig":                  {node, "", true},
		"manifests aside":                {machine(apiServerCertificate, "kubelet.conf"), "", true},
		"API server down":                {node, down + ownCA, true},
		"another certificatesDir":        {minikube, down + ownCA, true},
		"API server without etcd":        {node, "--server " + serve(http.StatusInternalServerError).URL + ownCA, true},
		"API server up":                  {node, "--server " + healthy.URL + ownCA, false},
		"access denied":                  {node, "--server " + serve(http.StatusForbidden).URL + ownCA, false},
		"another CA":                     {node, down + " --token t --certificate-authority " + otherCA, false},
		"another cluster with this CA":   {node, "--server https://127.0.0.2:1" + ownCA, false},
		"no CA":                          {node, down + " --token t --insecure-skip-tls-verify", false},
		"missing kubeconfig":             {node, "--kubeconfig /no/such", false},
		"empty kubeconfig":               {node, "--kubeconfig " + empty, false},
		"no current context":             {node, "--kubeconfig " + noContext, false},
		"another context":                {node, "--context other --kubeconfig " + noContext, false},
		"unknown context":                {node, "--context other", false},
		"unknown cluster":                {node, "--cluster other", false},
		"unknown user":                   {node, "--user other", false},
		"unset kubeconfig variable":      {node, "--kubeconfig=", false},
		"unset context variable":         {node, "--context=", false},
		"unset server variable":          {node, "--server=", false},
		"ssh":                            {node, "--ssh cp2", false},
		"StatefulSet":                    {node, "--statefulset a/b", false},
		"refused by the user":            {node, "--local=false", false},
		"not root":                       {Machine{Node: node.Node}, "", false},
		"worker":                         {machine("kubelet.conf", "pki/ca.crt"), "", false},
		"workstation with a copy of pki": {machine(apiServerCertificate), "", false},
	} {
		t.Run(name, func(t *testing.T) {
			checkLocal(t, c.machine, c.flags, c.want)
		})
	}
}

// withoutContext is a kubeconfig without a current context.
const withoutContext = `{apiVersion: v1, kind: Config, contexts: [{name: other, context: {cluster: other}}],
clusters: [{name: other, cluster: {server: "https://127.0.0.1:1"}}]}`

// TestNoLocalForVariable checks that an unusable $KUBECONFIG is not replaced by the cluster of this node.
func TestNoLocalForVariable(t *testing.T) {
	node := Machine{Node: kubeadm.Node{Root: t.TempDir()}, IsRoot: true}
	kit.Must(t, cert.WriteCert(node.Node.Path("/etc/kubernetes/manifests/kube-apiserver.yaml"), nil))
	path := filepath.Join(t.TempDir(), "config")
	t.Setenv("KUBECONFIG", path)
	for _, text := range []string{"", withoutContext, "not: [yaml"} {
		kit.Must(t, os.WriteFile(path, []byte(text), 0o600))
		checkLocal(t, node, "", false)
	}
}

// checkLocal checks whether a command with these flags assumes --local, and says so.
func checkLocal(t *testing.T, m Machine, flags string, want bool) {
	t.Helper()
	o := &ClusterOptions{Options: NewOptions()}
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	o.Options.AddFlags(cmd.Flags())
	o.AddFlags(cmd.Flags())
	o.StatefulSet.AddFlags(cmd.Flags())
	kit.Must(t, cmd.ParseFlags(strings.Fields(flags)))

	var said bytes.Buffer
	kit.Must(t, m.AssumeLocal(cmd, Streams{ErrOut: &said}, o.Options))
	if o.Local != want || strings.Contains(said.String(), "--local") != want {
		t.Errorf("--local is %t, and the output is %q", o.Local, &said)
	}
}
