package apiserver_test

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

func TestUnusableKubeconfigs(t *testing.T) {
	t.Parallel()
	const url = "https://10.0.0.11:6443"
	a := newAuthority(t)
	cluster := clientcmdapi.Cluster{Server: url, CertificateAuthorityData: a.PEM}
	user := func(cert, key []byte) *clientcmdapi.AuthInfo {
		return &clientcmdapi.AuthInfo{ClientCertificateData: cert, ClientKeyData: key}
	}
	now := time.Now()
	cert, key := a.issue(t)
	_, other := a.issue(t)

	for name, tc := range map[string]struct{ file, text string }{
		"missing":             {"/nowhere/admin.conf", "/nowhere/admin.conf"},
		"directory":           {t.TempDir(), "is a directory"},
		"empty":               {write(t, ""), "no"},
		"garbage":             {write(t, "token: [s3cret"), "not a kubeconfig"},
		"other document":      {write(t, "s3cret"), "not a kubeconfig"},
		"no credentials":      {writeKubeconfig(t, cluster, &clientcmdapi.AuthInfo{}), "contains none"},
		"expired":             {writeKubeconfig(t, cluster, user(a.Issue(t, now.Add(-2*time.Hour), now.Add(-time.Hour)))), "expired on"},
		"not yet valid":       {writeKubeconfig(t, cluster, user(a.Issue(t, now.Add(time.Hour), now.Add(2*time.Hour)))), "not valid before"},
		"wrong key":           {writeKubeconfig(t, cluster, user(cert, other)), "private key"},
		"certificate alone":   {writeKubeconfig(t, cluster, user(cert, nil)), "key"},
		"garbage certificate": {writeKubeconfig(t, cluster, user([]byte("x"), key)), "certificate"},
		"missing file":        {writeKubeconfig(t, cluster, &clientcmdapi.AuthInfo{ClientCertificate: "/nowhere/c", ClientKey: "/nowhere/k"}), "/nowhere/c"},
		"garbage authority":   {writeKubeconfig(t, clientcmdapi.Cluster{Server: url, CertificateAuthorityData: []byte("x")}, user(cert, key)), "authority"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := apiserver.Dial(tc.file, apiserver.Options{})
			check(t, err, apiserver.ErrCredentials, tc.text)
			if err != nil && strings.Contains(err.Error(), "s3cret") {
				t.Errorf("the error quotes the file: %v", err)
			}
		})
	}
}

func TestWhichServer(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	balancer := a.kubeconfig(t, "https://10.0.0.1:6443")
	if got := dialTo(t, balancer, patient()).Server(); got != "https://10.0.0.1:6443" {
		t.Errorf("got %q", got)
	}
	if _, err := apiserver.Dial(write(t, "?"), apiserver.Options{}); !errors.Is(err, apiserver.ErrCredentials) {
		t.Errorf("got %v", err)
	}

	s := a.start(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) }))
	o := patient()
	o.Server = s.URL
	c := dialTo(t, balancer, o)
	if c.Server() != s.URL {
		t.Errorf("it asks %s, want %s", c.Server(), s.URL)
	}
	if err := c.Ready(t.Context()); err != nil {
		t.Error(err)
	}

	for _, wrong := range []string{"10.0.0.11:6443", "http://10.0.0.11:6443", "https://", "https://u:p@10.0.0.11", "https://[", "unix:///run/x"} {
		if _, err := apiserver.Dial(balancer, apiserver.Options{Server: wrong}); !errors.Is(err, apiserver.ErrAddress) {
			t.Errorf("%s: got %v", wrong, err)
		}
	}
	if _, err := apiserver.Dial(a.kubeconfig(t, "http://10.0.0.1:8080"), apiserver.Options{}); !errors.Is(err, apiserver.ErrAddress) {
		t.Errorf("without TLS: got %v", err)
	}
}

// TestOwnServerIsAskedWithoutProxy checks that Options.Server is reached directly, although the kubeconfig
// has a proxy for the load balancer.
func TestOwnServerIsAskedWithoutProxy(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	s := a.start(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok")) }))
	user := &clientcmdapi.AuthInfo{}
	user.ClientCertificateData, user.ClientKeyData = a.issue(t)
	file := writeKubeconfig(t, clientcmdapi.Cluster{
		Server: "https://10.0.0.1:6443", CertificateAuthorityData: a.PEM, ProxyURL: "https://" + closedAddress, TLSServerName: "balancer",
	}, user)
	o := patient()
	o.Server = s.URL
	if err := dialTo(t, file, o).Ready(t.Context()); err != nil {
		t.Error(err)
	}
}

// manifest returns the static pod of an API server with these flags.
func manifest(t *testing.T, name string, flags ...string) *staticpod.Manifest {
	t.Helper()
	text := "apiVersion: v1\nkind: Pod\nmetadata: {name: kube-apiserver, namespace: kube-system}\nspec:\n  containers:\n" +
		"  - name: sidecar\n    image: i\n    command: [sidecar]\n" +
		"  - name: " + name + "\n    image: i\n    env: [{name: HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]\n" +
		"    command: ['kube-apiserver'" + strings.Join(append([]string{""}, flags...), ", ") + "]\n"
	m, err := staticpod.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestLocalServer(t *testing.T) {
	t.Parallel()
	for want, flags := range map[string][]string{
		"https://10.0.0.11:6443":  {"--advertise-address=10.0.0.11", "--secure-port=6443"},
		"https://10.0.0.12:6443":  {"--advertise-address=10.0.0.12"},
		"https://10.0.0.13:8443":  {"--advertise-address=10.0.0.13", "--secure-port=8443", "'--bind-address=0.0.0.0'"},
		"https://10.0.0.14:6443":  {"--bind-address=10.0.0.14", "--advertise-address=198.51.100.1"},
		"https://10.0.0.15:6443":  {"--bind-address=10.0.0.15"},
		"https://[fd00::11]:6443": {"'--advertise-address=fd00::11'", "'--bind-address=::'"},
	} {
		got, err := apiserver.LocalServer(manifest(t, "kube-apiserver", flags...))
		if err != nil || got != want {
			t.Errorf("%v: got %q, %v, want %q", flags, got, err, want)
		}
	}
	for name, flags := range map[string][]string{
		"name":    {"--advertise-address=cp1.example"},
		"port":    {"--advertise-address=10.0.0.11", "--secure-port=0"},
		"port 2":  {"--advertise-address=10.0.0.11", "--secure-port=65536"},
		"derived": {"--advertise-address=$(HOST)"},
	} {
		if got, err := apiserver.LocalServer(manifest(t, "kube-apiserver", flags...)); !errors.Is(err, apiserver.ErrAddress) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, flags := range [][]string{nil, {"--advertise-address=0.0.0.0"}, {"'--bind-address=::'"}} { // the address of this machine is used
		got, err := apiserver.LocalServer(manifest(t, "kube-apiserver", flags...))
		u, _ := url.Parse(got)
		if err != nil || !slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), u.Hostname()+"/") }) {
			t.Errorf("%v: got %q, %v, want one of %v", flags, got, err, own)
		}
	}
	if got, err := apiserver.LocalServer(manifest(t, "other")); !errors.Is(err, apiserver.ErrAddress) {
		t.Errorf("no container of that name: got %q, %v", got, err)
	}
}
