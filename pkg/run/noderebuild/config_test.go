package noderebuild

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestServer checks that each valid endpoint becomes a URL and others are refused: the URL is part of commands for the
// shell of workers.
func TestServer(t *testing.T) {
	t.Parallel()
	for endpoint, want := range map[string]string{
		"":                       "https://[2001:db8::11]:6443",
		"api.example.com":        "https://api.example.com:6443",
		"api.example.com:443":    "https://api.example.com:443",
		"10.0.0.1":               "https://10.0.0.1:6443",
		"[2001:db8::1]:443":      "https://[2001:db8::1]:443",
		"[2001:db8::1]":          "", // kubeadm requires a port here
		"2001:db8::1:6443":       "", // ambiguous
		"https://10.0.0.1:6443":  "",
		"a#e;s/x/y/":             "",
		"10.0.0.1:6443\nexit 1":  "",
		"$(reboot).example.com":  "",
		"api.example.com:999999": "",
	} {
		w := newWorld(t, `""`)
		w.plan.Address = "2001:db8::11"
		err := w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot, Endpoint: endpoint})
		if want == "" {
			if !errors.Is(err, ErrMachine) {
				t.Errorf("%q: %v", endpoint, err)
			}
			continue
		}
		kit.Must(t, err)
		if got := w.plan.Server(); got != want {
			t.Errorf("%q: %s, want %s", endpoint, got, want)
		}
	}
}

// TestIPv6 checks that only URLs have brackets around IPv6 addresses. It also checks that the API server and the services
// need addresses of the same IP version.
func TestIPv6(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `"[2001:db8::1]:6443"`)
	w.plan.Member, w.plan.Address, w.plan.Token = "cp1", "2001:db8::11", "new"
	config := func(services string) string {
		return "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\ncontrolPlaneEndpoint: \"[2001:db8::1]:6443\"\nnetworking: {serviceSubnet: \"" + services + "\"}\n"
	}
	kit.Must(t, w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot, Config: config("fd00:10:96::/112,10.96.0.0/12")}))
	if !strings.Contains(w.plan.Config, "advertiseAddress: 2001:db8::11\n") || w.plan.Server() != "https://[2001:db8::1]:6443" || w.plan.apiServer() != "https://[2001:db8::11]:6443" {
		t.Errorf("%s, %s\n%s", w.plan.Server(), w.plan.apiServer(), w.plan.Config)
	}
	old := newWorld(t, `"2001:db8::1"`)
	if kit.Must(t, old.plan.configure(t.Context(), old.host, Request{Snapshot: old.snapshot})); old.plan.Server() != "https://[2001:db8::1]:6443" {
		t.Errorf("with the old endpoint: %s", old.plan.Server())
	}
	cluster, err := w.plan.cluster()
	kit.Must(t, err)
	if got := cluster.Members[0].PeerURLs[0]; got != "https://[2001:db8::11]:2380" {
		t.Error(got)
	}
	err = w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot, Config: config("10.96.0.0/12")})
	if !errors.Is(err, ErrMachine) || !strings.Contains(hint.Of(err), "--network") {
		t.Errorf("got %v", err)
	}
}

// TestAddress checks that a machine with several addresses uses the one in the given network.
func TestAddress(t *testing.T) {
	t.Parallel()
	for network, want := range map[string]string{"127.0.0.0/8": "127.0.0.1", "198.51.100.0/24": "", "127.0.0.1": ""} {
		p, err := Machine{Name: "cp1", Network: network}.plan()
		if want == "" {
			if !errors.Is(err, ErrMachine) || hint.Of(err) == "" {
				t.Errorf("%s: %v", network, err)
			}
			continue
		}
		kit.Must(t, err)
		if p.Address != want {
			t.Errorf("%s: %s", network, p.Address)
		}
	}
}

// TestEncrypted checks that a rebuild is refused if the file with the encryption keys is unknown. Most users have added
// it only to the manifest, which is lost.
func TestEncrypted(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `""`, fixture.Value{Key: "/registry/secrets/shop/password", Value: []byte("k8s:enc:secretbox:v1:key1:" + strings.Repeat("x", 60))})
	err := w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot})
	if !errors.Is(err, ErrMachine) || !strings.Contains(err.Error(), "/registry/secrets/shop/password") || !strings.Contains(hint.Of(err), "--kubeadm-config") {
		t.Errorf("got %v", err)
	}
	kit.Must(t, w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot, Config: `apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
apiServer: {extraArgs: [{name: encryption-provider-config, value: /etc/kubernetes/pki/keys.yaml}]}
`}))
}

// TestEtcdHosts checks that a cluster whose etcd runs on its own hosts is refused.
func TestEtcdHosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, `""`)
	err := w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot, Config: `apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
etcd: {external: {endpoints: ["https://10.0.0.31:2379"]}}
`})
	if !errors.Is(err, ErrMachine) || !strings.Contains(err.Error(), "external etcd") {
		t.Errorf("got %v", err)
	}
}
