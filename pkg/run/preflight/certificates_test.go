package preflight_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const day = 24 * time.Hour

func TestEtcdCertificates(t *testing.T) {
	t.Parallel()
	issue := func(name string, l leaf) func(*testing.T, *world) {
		return func(t *testing.T, w *world) { w.issue(t, name, l) }
	}
	sans := []string{"EtcdCertificateSANs"}
	try(t, "EtcdCertificates", map[string]wrong{
		"server expired":      {change: issue("etcd-server", leaf{from: -2 * day, to: -day}), want: fails("etcd/server.crt expired")},
		"peer expired":        {change: issue("etcd-peer", leaf{from: -2 * day, to: -day}), want: fails("etcd/peer.crt expired")},
		"client expired":      {change: issue("etcd-healthcheck-client", leaf{from: -2 * day, to: -day}), want: fails("healthcheck-client.crt expired")},
		"API server expired":  {change: issue("apiserver-etcd-client", leaf{from: -2 * day, to: -day}), want: fails("apiserver-etcd-client.crt expired")},
		"expires in two days": {change: issue("etcd-peer", leaf{to: 2 * day}), want: warnings("etcd/peer.crt expires on")},
		"not valid yet":       {change: issue("etcd-peer", leaf{from: day}), want: fails("is not valid before"), also: []string{"Clock"}},
		"signed by another CA": {
			change: func(t *testing.T, w *world) { w.issue(t, "etcd-server", leaf{by: newAuthority(t, w.now)}) },
			want:   fails("server.crt cannot be verified with"),
		},
		"missing": {
			change: func(t *testing.T, w *world) { kit.Must(t, os.Remove(w.node.PKI("etcd/server.key"))) },
			want:   fails("key of etcd-server"), also: sans,
		},
		"not a certificate": {
			change: func(t *testing.T, w *world) { w.write(t, "/etc/kubernetes/pki/etcd/peer.crt", "hello") },
			want:   fails("peer.crt"), also: sans,
		},
		"all expired": {
			change: func(t *testing.T, w *world) {
				for _, name := range []string{"etcd-server", "etcd-peer", "etcd-healthcheck-client", "apiserver-etcd-client"} {
					w.issue(t, name, leaf{from: -2 * day, to: -day})
				}
			},
			want: fails("server.crt", "peer.crt", "healthcheck-client.crt", "apiserver-etcd-client.crt"),
		},
		"no TLS between members": {
			change: func(t *testing.T, w *world) {
				w.request.Cluster = cluster(t, "cp1="+peer("127.0.0.11")+",cp2="+peer("127.0.0.12"))
				w.manifest(t, "--peer-cert-file=/etc/kubernetes/pki/etcd/peer.crt", "--peer-cert-file=")
			},
			want: fails("no --peer-cert-file"),
		},
		"etcd uses another file": {
			change: func(t *testing.T, w *world) { w.moveCertificate(t, "peer", "own") },
		},
		"the other file has expired": {
			change: func(t *testing.T, w *world) {
				w.moveCertificate(t, "peer", "own")
				w.issue(t, "etcd-peer", leaf{from: -2 * day, to: -day})
			},
			want: fails("etcd/own.crt expired"),
		},
	})
}

func TestEtcdCertificateSANs(t *testing.T) {
	t.Parallel()
	with := func(name string, hosts ...string) func(*testing.T, *world) {
		return func(t *testing.T, w *world) { w.issue(t, name, leaf{hosts: hosts}) }
	}
	moved := func(t *testing.T, w *world) {
		with("etcd-server", "127.0.0.1", "127.0.0.12")(t, w)
		with("etcd-peer", "127.0.0.1", "127.0.0.12")(t, w)
		w.component(t, "kube-apiserver", "--etcd-servers=https://127.0.0.1:2379")
	}
	try(t, "EtcdCertificateSANs", map[string]wrong{
		"for the old address of the server": {change: with("etcd-server", "127.0.0.1", "127.0.0.12"), want: fails("not 127.0.0.11")},
		"for the old address of the peer":   {change: with("etcd-peer", "127.0.0.1", "127.0.0.12"), want: fails("not 127.0.0.11")},
		"not for loopback":                  {change: with("etcd-server", "127.0.0.11"), want: fails("not 127.0.0.1")},
		"the only member has a new address": {change: moved, want: warnings("not 127.0.0.11", "not 127.0.0.11")},
		"the API server uses the new address": {
			change: func(t *testing.T, w *world) {
				with("etcd-server", "127.0.0.1", "127.0.0.12")(t, w)
				w.component(t, "kube-apiserver", "--etcd-servers=https://127.0.0.11:2379")
			},
			want: fails("not 127.0.0.11"),
		},
		"one of two members has a new address": {
			change: func(t *testing.T, w *world) {
				moved(t, w)
				w.request.Cluster = cluster(t, "cp1="+peer(address)+",cp2="+peer("127.0.0.13"))
			},
			want: fails("not 127.0.0.11", "not 127.0.0.11"),
		},
		"etcd listens on all addresses": {change: func(t *testing.T, w *world) {
			w.manifest(t, "--listen-client-urls=https://127.0.0.1:2379,https://127.0.0.11:2379", "--listen-client-urls=https://0.0.0.0:2379,https://[::]:2379")
		}},
		"etcd listens on one address without TLS": {change: func(t *testing.T, w *world) {
			w.manifest(t, "--listen-client-urls=https://127.0.0.1:2379", "--listen-client-urls=http://198.51.100.1:2379,https://127.0.0.1:2379")
		}},
		"etcd advertises a host name": {
			change: func(t *testing.T, w *world) {
				w.manifest(t, "--advertise-client-urls=https://127.0.0.11:2379", "--advertise-client-urls=https://etcd.example.org:2379")
			},
			want: fails("not etcd.example.org"),
		},
		"an invalid URL": {
			change: func(t *testing.T, w *world) {
				w.manifest(t, "--listen-client-urls=https://127.0.0.1:2379", "--listen-client-urls=nonsense")
			},
			want: fails(`address "nonsense"`),
		},
		"the plan has another address": {
			change: asked(func(r *preflight.Request) {
				for i := range r.Cluster.Members {
					r.Cluster.Members[i].PeerURLs = []string{peer("127.0.0.99")}
				}
			}),
			want: fails("not 127.0.0.99"), also: []string{"Members"},
		},
	})
}

// kubeletConf is a kubelet.conf. Its verb %s stands for the client certificate.
const kubeletConf = "current-context: c\ncontexts: [{name: c, context: {user: u}}]\nusers: [{name: u, user: {%s}}]\n"

// embed returns a function that replaces the file name in kubelet.conf by the content of a certificate. The file with
// the kubelet's valid certificate stays.
func embed(l leaf) func(*testing.T, *world) {
	return func(t *testing.T, w *world) {
		valid, err := os.ReadFile(w.node.KubeletClient())
		kit.Must(t, err)
		w.issue(t, "kubelet-client", l)
		pair, err := os.ReadFile(w.node.KubeletClient())
		kit.Must(t, err)
		kit.Must(t, os.WriteFile(w.node.KubeletClient(), valid, 0o600))
		data := base64.StdEncoding.EncodeToString(pair)
		w.write(t, "/etc/kubernetes/kubelet.conf", fmt.Sprintf(kubeletConf, "client-certificate-data: "+data+", client-key-data: "+data))
	}
}

func TestKubeletClientCertificate(t *testing.T) {
	t.Parallel()
	try(t, "KubeletClientCertificate", map[string]wrong{
		"expired":                  {change: func(t *testing.T, w *world) { w.issue(t, "kubelet-client", leaf{from: -2 * day, to: -day}) }, want: fails("kubelet-client-current.pem expired")},
		"missing":                  {change: func(t *testing.T, w *world) { kit.Must(t, os.Remove(w.node.KubeletClient())) }, want: fails("kubelet-client")},
		"expires soon":             {change: func(t *testing.T, w *world) { w.issue(t, "kubelet-client", leaf{to: day}) }, want: warnings("expires on")},
		"embedded in kubelet.conf": {change: embed(leaf{}), want: warnings("kubelet.conf contains the kubelet's certificate itself")},
		"expired in kubelet.conf, valid in its own file": {change: embed(leaf{from: -2 * day, to: -day}), want: fails("kubelet.conf expired")},
		"a missing file in kubelet.conf": {
			change: func(t *testing.T, w *world) {
				w.write(t, "/etc/kubernetes/kubelet.conf", fmt.Sprintf(kubeletConf, "client-certificate: other.pem, client-key: other.pem"))
			},
			want: fails("/etc/kubernetes/other.pem"),
		},
	})
}

func TestClock(t *testing.T) {
	t.Parallel()
	try(t, "Clock", map[string]wrong{
		"before the certificates are valid": {
			change: func(t *testing.T, w *world) { w.now = w.now.Add(-2 * time.Hour) },
			want:   warnings("server.crt is not valid before", "peer.crt is not valid before", "healthcheck-client.crt is not valid before", "apiserver-etcd-client.crt is not valid before", "kubelet-client-current.pem is not valid before", "snapshot.db is from"),
			also:   []string{"EtcdCertificates", "KubeletClientCertificate"},
		},
		"before the time of the snapshot": {
			change: func(t *testing.T, w *world) { kit.Must(t, os.Chtimes(w.snapshot, time.Time{}, w.now.Add(time.Hour))) },
			want:   warnings("snapshot.db is from"),
		},
		"a minute before the time of the snapshot": {change: func(t *testing.T, w *world) { kit.Must(t, os.Chtimes(w.snapshot, time.Time{}, w.now.Add(time.Minute))) }},
	})
}

// TestNewCertificateHasTheAddress checks the commands that create new certificates. The certificate of the peer must
// contain the address that the other members use, even if the machine has several addresses.
func TestNewCertificateHasTheAddress(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"etcd-peer":               `peerCertSANs: ["` + address + `"`,
		"etcd-healthcheck-client": "healthcheck-client.crt . && kubeadm init phase certs etcd-healthcheck-client --config",
	} {
		w := newWorld(t, "kubeadm-1.37.yaml")
		for _, f := range w.node.Certificates() {
			if f.Name == name {
				kit.Must(t, os.Remove(f.Key))
			}
		}
		results, _ := w.results(t)
		if !slices.ContainsFunc(results, func(r preflight.Result) bool { return strings.Contains(r.Hint, want) }) {
			t.Errorf("%s: no hint has %q: %+v", name, want, results)
		}
	}
}

// TestHintsFitTheNode checks the hints about certificates that depend on more than the certificate itself.
func TestHintsFitTheNode(t *testing.T) {
	t.Parallel()
	remove := func(t *testing.T, file string) { kit.Must(t, os.Remove(file)) }
	expired := leaf{from: -2 * day, to: -day}
	for name, tc := range map[string]struct {
		change func(*testing.T, *world)
		want   string
	}{
		"the kubelet has renewed its embedded certificate": {embed(leaf{}), "the kubelet renews: sed -i.bak "},
		"the embedded certificate is the only one": {func(t *testing.T, w *world) {
			embed(leaf{})(t, w)
			remove(t, w.node.KubeletClient())
		}, "can renew, run umask 077;"},
		"the renewed certificate has expired": {func(t *testing.T, w *world) {
			w.issue(t, "kubelet-client", expired)
			embed(leaf{})(t, w)
		}, "can renew, run umask 077;"},
		"the Node has another name than the member": {func(t *testing.T, w *world) {
			w.write(t, "/var/lib/kubelet/kubeadm-flags.env", `KUBELET_KUBEADM_ARGS="--hostname-override=node-a"`)
			remove(t, w.node.KubeletClient())
		}, "--client-name system:node:node-a "},
		"an external CA": {func(t *testing.T, w *world) {
			w.issue(t, "kubelet-client", expired)
			remove(t, w.node.PKI("ca.key"))
		}, "external CA"},
		"the client certificate for peers is missing": {func(t *testing.T, w *world) {
			w.request.Cluster = cluster(t, "cp1="+peer("127.0.0.11")+",cp2="+peer("127.0.0.12"))
			const dir = "=/etc/kubernetes/pki/etcd/"
			w.manifest(t, "- --peer-cert-file", "- --peer-client-cert-file"+dir+"c.crt\n    - --peer-client-key-file"+dir+"c.key\n    - --peer-cert-file")
		}, "a new --peer-client-cert-file"},
		"the old certificate has extra hosts": {func(t *testing.T, w *world) {
			w.issue(t, "etcd-peer", leaf{hosts: []string{"etcd.example.com"}})
		}, `,"etcd.example.com"]`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml")
			tc.change(t, w)

			results, _ := w.results(t)
			var hints string
			for _, r := range results {
				hints += r.Hint
			}
			if !strings.Contains(hints, tc.want) {
				t.Errorf("no hint has %q: %s", tc.want, hints)
			}
		})
	}
}

// moveCertificate gives a certificate of etcd and its key another name, and changes the manifest.
func (w *world) moveCertificate(t *testing.T, from, to string) {
	t.Helper()
	for _, ext := range []string{".crt", ".key"} {
		kit.Must(t, os.Rename(w.node.PKI("etcd/"+from+ext), w.node.PKI("etcd/"+to+ext)))
		w.manifest(t, "etcd/"+from+ext, "etcd/"+to+ext)
	}
}
