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
		m := Machine{KubernetesDir: t.TempDir(), IsRoot: true}
		for _, file := range files {
			kit.Must(t, cert.WriteCert(filepath.Join(m.KubernetesDir, file), certificate))
		}
		return m
	}
	node := machine("manifests/kube-apiserver.yaml", apiServerCertificate)
	ownCA := " --token t --certificate-authority " + filepath.Join(node.KubernetesDir, apiServerCertificate)
	otherCA := filepath.Join(t.TempDir(), "ca.crt")
	other, _, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	kit.Must(t, err, os.WriteFile(otherCA, other, 0o600))
	const down = "--server https://127.0.0.1:1"

	for name, c := range map[string]struct {
		machine Machine
		flags   string
		want    bool
	}{
		"no kubeconfig":                  {node, "", true},
		"manifests aside":                {machine(apiServerCertificate, "kubelet.conf"), "", true},
		"API server down":                {node, down + ownCA, true},
		"API server without etcd":        {node, "--server " + serve(http.StatusInternalServerError).URL + ownCA, true},
		"API server up":                  {node, "--server " + healthy.URL + ownCA, false},
		"access denied":                  {node, "--server " + serve(http.StatusForbidden).URL + ownCA, false},
		"another CA":                     {node, down + " --token t --certificate-authority " + otherCA, false},
		"another cluster with this CA":   {node, "--server https://127.0.0.2:1" + ownCA, false},
		"no CA":                          {node, down + " --token t --insecure-skip-tls-verify", false},
		"missing kubeconfig":             {node, "--kubeconfig /no/such", false},
		"ssh":                            {node, "--ssh cp2", false},
		"StatefulSet":                    {node, "--statefulset a/b", false},
		"refused by the user":            {node, "--local=false", false},
		"not root":                       {Machine{KubernetesDir: node.KubernetesDir}, "", false},
		"worker":                         {machine("kubelet.conf", "pki/ca.crt"), "", false},
		"workstation with a copy of pki": {machine(apiServerCertificate), "", false},
	} {
		t.Run(name, func(t *testing.T) {
			o := &ClusterOptions{Options: NewOptions()}
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			o.Options.AddFlags(cmd.Flags())
			o.AddFlags(cmd.Flags())
			o.StatefulSet.AddFlags(cmd.Flags())
			kit.Must(t, cmd.ParseFlags(strings.Fields(c.flags)))
			var said bytes.Buffer
			kit.Must(t, c.machine.AssumeLocal(cmd, Streams{ErrOut: &said}, o.Options))
			if o.Local != c.want || strings.Contains(said.String(), "--local") != c.want {
				t.Errorf("--local is %t, and the output is %q", o.Local, &said)
			}
		})
	}
}
