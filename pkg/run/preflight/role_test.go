package preflight_test

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// otherEtcds returns the flags of an API server that uses the etcds of other hosts. The address
// 0.0.0.0 counts as another host, but connections to it stay on this one, and no name is looked up.
func otherEtcds() []string {
	return []string{
		"--advertise-address=" + address, "--etcd-servers=https://0.0.0.0:1,https://0.0.0.0:2", "--etcd-cafile=/etc/enc/ca.crt",
		"--etcd-certfile=/etc/enc/apiserver-etcd-client.crt", "--etcd-keyfile=/etc/enc/apiserver-etcd-client.key",
	}
}

// remove removes files of the node.
func (w *world) remove(t *testing.T, files ...string) {
	t.Helper()
	for _, file := range files {
		kit.Must(t, os.RemoveAll(w.node.Path(file)))
	}
}

// move moves a file of the node to another directory of the node.
func (w *world) move(t *testing.T, dir string, files ...string) {
	t.Helper()
	w.mkdir(t, dir)
	for _, file := range files {
		kit.Must(t, os.Rename(w.node.Path(file), w.node.Path(path.Join(dir, path.Base(file)))))
	}
}

// onlyEtcd removes the files that a host without an API server does not need.
func (w *world) onlyEtcd(t *testing.T) {
	t.Helper()
	const manifests, pki = "/etc/kubernetes/manifests/", "/etc/kubernetes/pki/"
	w.remove(t, manifests+"kube-apiserver.yaml", manifests+"kube-controller-manager.yaml", manifests+"kube-scheduler.yaml",
		"/etc/kubernetes/admin.conf", "/etc/kubernetes/kubelet.conf", "/var/lib/kubelet/pki", pki+"apiserver-etcd-client.crt", pki+"apiserver-etcd-client.key")
}

// inUnit replaces etcd's static pod by a systemd service with certificates of its own, like kubespray's.
func (w *world) inUnit(t *testing.T) {
	t.Helper()
	w.write(t, "/etc/systemd/system/etcd.service", "[Service]\nType=notify\nEnvironmentFile=/etc/etcd.env\nExecStart=/usr/local/bin/etcd\n")
	const ssl, pki = "/etc/ssl/etcd/ssl/", "/etc/kubernetes/pki/etcd/"
	w.write(t, "/etc/etcd.env", strings.Join([]string{
		"ETCD_DATA_DIR=/var/lib/etcd", "ETCD_NAME=cp1", "ETCD_INITIAL_CLUSTER=cp1=" + peer(address),
		"ETCD_ADVERTISE_CLIENT_URLS=https://" + address + ":2379", "ETCD_LISTEN_CLIENT_URLS=https://" + address + ":2379",
		"ETCD_INITIAL_ADVERTISE_PEER_URLS=" + peer(address), "ETCD_LISTEN_PEER_URLS=" + peer(address),
		"ETCD_TRUSTED_CA_FILE=" + ssl + "ca.crt", "ETCD_CERT_FILE=" + ssl + "server.crt", "ETCD_KEY_FILE=" + ssl + "server.key",
		"ETCD_PEER_TRUSTED_CA_FILE=" + ssl + "ca.crt", "ETCD_PEER_CERT_FILE=" + ssl + "peer.crt", "ETCD_PEER_KEY_FILE=" + ssl + "peer.key", "",
	}, "\n"))
	w.move(t, ssl, pki+"ca.crt", pki+"server.crt", pki+"server.key", pki+"peer.crt", pki+"peer.key")
	w.remove(t, "/etc/kubernetes/manifests/etcd.yaml", pki)
	w.request.Swap = true
	facts := w.facts
	w.facts = func(f *node.Facts) {
		facts(f)
		f.Etcd.Version, f.Etcd.VersionErr = semver.New("3.7.3"), nil // from the answer of the running etcd
	}
}

// withoutEtcd changes the node to one whose API server uses the etcds of other hosts. The snapshot is on another machine.
func (w *world) withoutEtcd(t *testing.T) {
	t.Helper()
	w.component(t, "kube-apiserver", otherEtcds()...)
	const pki, enc = "/etc/kubernetes/pki/", "/etc/kubernetes/enc"
	w.move(t, enc, pki+"apiserver-etcd-client.crt", pki+"apiserver-etcd-client.key", pki+"etcd/ca.crt")
	excerpt, err := preflight.TakeExcerpt(t.Context(), &snapshot.Input{Path: w.snapshot})
	kit.Must(t, err)
	w.remove(t, "/etc/kubernetes/manifests/etcd.yaml", pki+"etcd", "/var/lib/etcd", "/root/snapshot.db")
	w.request.DataDir, w.request.Snapshot = "", preflight.Snapshot{Path: w.node.Path("/root/coming.db"), Elsewhere: true, Size: 1 << 60, Excerpt: excerpt}
}

// inUnits replaces the static pods of a node without etcd by systemd services. The node has no kubelet.
func (w *world) inUnits(t *testing.T) {
	t.Helper()
	w.withoutEtcd(t)
	for name, flags := range map[string][]string{"kube-apiserver": otherEtcds(), "kube-controller-manager": nil, "kube-scheduler": nil} {
		command := strings.ReplaceAll(strings.Join(append([]string{"/usr/local/bin/" + name}, flags...), " "), "/etc/enc/", "/etc/kubernetes/enc/")
		w.write(t, "/etc/systemd/system/"+name+".service", "[Service]\nExecStart="+command+"\n")
	}
	w.remove(t, "/etc/kubernetes/manifests", "/etc/kubernetes/kubelet.conf", "/var/lib/kubelet")
}

// TestNeededCertificates removes a certificate that a host with only one part of a control plane needs.
func TestNeededCertificates(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change  func(*world, *testing.T)
		missing string
	}{
		"only etcd":    {(*world).onlyEtcd, "/etc/kubernetes/pki/etcd/peer.crt"},
		"without etcd": {(*world).withoutEtcd, "/etc/kubernetes/enc/apiserver-etcd-client.crt"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml")
			tc.change(w, t)
			w.remove(t, tc.missing)
			results, _ := w.results(t)
			if !slices.ContainsFunc(results, func(r preflight.Result) bool {
				return r.Check == "EtcdCertificates" && r.Severity == preflight.Error && strings.Contains(r.What, path.Base(tc.missing))
			}) {
				t.Errorf("%+v", results)
			}
		})
	}
}

// TestRoles runs the checks on healthy hosts that run only a part of a control plane. No check may report
// anything about the other part.
func TestRoles(t *testing.T) {
	t.Parallel()
	both, etcd, server := layout.Role{Etcd: true, APIServer: true}, layout.Role{Etcd: true}, layout.Role{APIServer: true}
	for name, tc := range map[string]struct {
		role   layout.Role
		change func(*world, *testing.T)
	}{
		"a control-plane node of kubeadm": {both, func(*world, *testing.T) {}},
		"only etcd, in a static pod":      {etcd, (*world).onlyEtcd},
		"only etcd, in a systemd service": {etcd, func(w *world, t *testing.T) {
			w.onlyEtcd(t)
			w.inUnit(t)
			w.remove(t, "/etc/kubernetes", "/var/lib/kubelet")
		}},
		"only etcd, in a systemd service of a worker": {etcd, func(w *world, t *testing.T) {
			w.onlyEtcd(t)
			w.inUnit(t)
		}},
		"without etcd, in static pods":      {server, (*world).withoutEtcd},
		"without etcd, in systemd services": {server, (*world).inUnits},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml")
			tc.change(w, t)
			var role layout.Role
			facts := w.facts
			w.facts = func(f *node.Facts) {
				facts(f)
				role = f.Role()
			}
			results, err := w.results(t)
			if role != tc.role {
				t.Errorf("the role is %+v, want %+v", role, tc.role)
			}
			for _, r := range results {
				unknown := r.Check == "KubernetesVersion" && strings.HasSuffix(name, "services") // a service has no image
				if r.Severity != preflight.OK && !unknown {
					t.Errorf("%s: %s: %s", r.Severity, r.Check, r.What)
				}
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
}

// TestHintsWithoutKey checks the hints on hosts without the key of etcd's CA, as in kubeadm's guide for etcd on its own hosts.
// kubeadm needs that key to create or renew a certificate of etcd.
func TestHintsWithoutKey(t *testing.T) {
	t.Parallel()
	const pki = "/etc/kubernetes/pki/"
	client := func(w *world, t *testing.T) {
		w.withoutEtcd(t)
		w.component(t, "kube-apiserver", "--advertise-address="+address, "--etcd-servers=https://0.0.0.0:1", "--etcd-cafile="+pki+"etcd/ca.crt",
			"--etcd-certfile="+pki+"apiserver-etcd-client.crt", "--etcd-keyfile="+pki+"apiserver-etcd-client.key")
	}
	for _, tc := range []struct {
		name   string // of the certificate
		change func(*world, *testing.T)
		first  string // start of the hint
	}{
		{"etcd-server", (*world).onlyEtcd, "copy etcd/ca.key from the host that has it"},
		{"etcd-peer", (*world).onlyEtcd, "copy etcd/ca.key from the host that has it"},
		{"apiserver-etcd-client", client, "on the etcd host that has etcd/ca.key"},
	} {
		for fault, l := range map[string]leaf{"expired": {from: -48 * time.Hour, to: -time.Hour}, "expires soon": {to: time.Hour}, "missing": {}} {
			t.Run(tc.name+" "+fault, func(t *testing.T) {
				t.Parallel()
				w := newWorld(t, "kubeadm-1.37.yaml")
				tc.change(w, t)
				w.issue(t, tc.name, l)
				w.remove(t, pki+"etcd/ca.key")
				first := tc.first
				if fault == "missing" {
					for _, f := range w.node.Certificates() {
						if f.Name == tc.name {
							kit.Must(t, os.Remove(f.Cert))
						}
					}
					if tc.name == "apiserver-etcd-client" {
						first = "copy it and its key from"
					}
				}
				results, _ := w.results(t)
				found := false
				for _, r := range results {
					found = found || strings.HasPrefix(r.Hint, first)
					if strings.Contains(r.Hint, "kubeadm ") && !strings.Contains(r.Hint, "etcd/ca.key") {
						t.Errorf("%s: %s needs the key: %s", r.Check, r.What, r.Hint)
					}
				}
				if !found {
					t.Errorf("no hint begins with %q: %+v", first, results)
				}
			})
		}
	}
}
