//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"

	"k8s.io/client-go/util/cert"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestRecoverFiles breaks the files of one node in several ways. One recover ends each outage, and a second one finds nothing.
func TestRecoverFiles(t *testing.T) {
	const (
		etcd   = lab.ManifestDir + "/etcd.yaml"
		server = lab.ManifestDir + "/kube-apiserver.yaml"
	)
	s := setUp(t, lab.Options{Systemd: true, Quota: 3 << 30})
	s.informer.Close() // a restore by hand lets the revision go back
	r := &reader{scene: s, work: s.Workstation(t, map[string]string{plugin: programs()[plugin]}), off: map[string]bool{}}
	kit.Must(t, s.objects.Set(t.Context(), "kept", lastValue))
	r.awaitMirrors(t)
	original := s.node.Manifests(t)
	requireOriginal := func(t *testing.T) {
		t.Helper()
		if now := s.node.Manifests(t); !maps.Equal(now, original) {
			t.Fatalf("the manifests have changed:\n%v\nbefore:\n%v", now, original)
		}
	}

	step(t, "expired certificates", r.testExpired)
	step(t, "expired kubelet", func(t *testing.T) {
		file := strings.TrimSpace(s.node.Must(t, "readlink", "-f", "/var/lib/kubelet/pki/kubelet-client-current.pem"))
		before := s.node.Must(t, "pgrep", "-x", "kube-apiserver")
		s.node.Write(t, file, aged(t, s.node, "ca", s.node.Read(t, file)), 0o600)
		s.node.Shell(t, "systemctl restart kubelet")
		requireText(t, r.fixFiles(t, "renew the certificates with kubeadm"), "1 certificate has expired")
		requireEqual(t, "the process of the API server", before, s.node.Must(t, "pgrep", "-x", "kube-apiserver"))
	})
	step(t, "manifests moved aside", func(t *testing.T) {
		r.halt(t, `mkdir /root/aside; mv `+lab.ManifestDir+`/* /root/aside
			sed 's|/var/lib/etcd|/var/lib/other|' /root/aside/etcd.yaml >/root/etcd.yaml
			install -o nobody /root/aside/etcd.yaml /tmp/etcd.yaml; echo '# of another user' >>/tmp/etcd.yaml`)
		r.fixFiles(t, "from the copy /root/aside/etcd.yaml")
		requireOriginal(t)
		s.node.Shell(t, "rm -r /root/aside /root/etcd.yaml /tmp/etcd.yaml")
	})
	step(t, "mistyped flag", func(t *testing.T) {
		s.node.EditManifest(t, "kube-apiserver.yaml", strings.NewReplacer("--allow-privileged", "--allow-priviledged").Replace)
		r.fixFiles(t, "- --allow-priviledged=true")
		requireOriginal(t)
	})
	step(t, "syntax error, and prune", func(t *testing.T) {
		s.node.Shell(t, "echo 'spec: [' >>"+lab.ManifestDir+"/kube-scheduler.yaml")
		r.fixFiles(t, "write "+lab.ManifestDir+"/kube-scheduler.yaml")
		requireOriginal(t)

		prune := "kubectl etcd-restore prune " + strings.Join(r.work.SSH(), " ")
		requireText(t, r.work.Shell(t, prune).Stdout, "removable "+s.node.Name+": copies")
		r.requireKept(t, lab.ManifestDir+"/kube-scheduler.yaml")
		r.work.Shell(t, prune+" --yes")
		s.node.Shell(t, "! ls -d /var/lib/etcd-restore/kept-*")
	})
	step(t, "forged mirror pod", r.testForgedMirror)
	step(t, "copy next to the manifest", func(t *testing.T) {
		r.halt(t, "sed 's|--name=|--mistyped=|' "+etcd+" >"+etcd+".bak")
		r.fixFiles(t, "move "+etcd+".bak")
		requireOriginal(t)
		r.requireKept(t, etcd+".bak")
	})
	step(t, "lost certificates and --force-new-cluster", func(t *testing.T) {
		r.halt(t, "cd "+pki+`; rm etcd/peer.key apiserver.crt /var/lib/kubelet/pki/kubelet-client-current.pem
			sed -i 's|^    - etcd$|&\n    - --force-new-cluster|' `+etcd)
		requireText(t, r.fixFiles(t, "remove --force-new-cluster"), "create "+pki+"/etcd/peer.crt", "missing or damaged")
		requireOriginal(t)
		for file, ca := range map[string]string{"etcd/peer.crt": "etcd/ca", "apiserver.crt": "ca"} {
			issuer, _ := readCA(t, s.node, ca)
			created, err := cert.ParseCertsPEM(s.node.Read(t, pki+"/"+file))
			kit.Must(t, err)
			requireEqual(t, "the beginning of "+file, issuer.NotBefore.String(), created[0].NotBefore.String())
		}
	})
	step(t, "lost manifests", func(t *testing.T) {
		r.halt(t, "rm "+server+"; echo 'spec: [' >>"+etcd)
		r.fixFiles(t, "--quota-backend-bytes=3221225472")
		requireOriginal(t)
		r.requireKept(t, etcd)
	})
	step(t, "half of a restore by hand", func(t *testing.T) {
		s.node.Snapshot(t, snapshot)
		s.node.Must(t, lab.Etcdctl("put", "/later", "write")...)
		r.halt(t, "etcdutl snapshot restore "+snapshot+" --data-dir /var/lib/etcd-restored\nsed -i 's|--data-dir=.*|&-restored|' "+etcd)
		r.awaitDiagnosis(t, "at the data in /var/lib/etcd-restored")
		if refused := r.work.Run(t, "bash", "-c", r.recoverCommand()+" --yes --accept restart,reconfigure"); !strings.Contains(refused.Stderr, "loss") {
			t.Errorf("recover does not ask for the risk loss:\n%s%s", refused.Stdout, refused.Stderr)
		}
		r.fixFiles(t, "at the data in /var/lib/etcd-restored", "loss")
		requireText(t, s.kubectl(t, "-n", "kube-system", "get", "configmap", "kubeadm-config", "-o", "yaml"), "dataDir: /var/lib/etcd-restored")
	})
	step(t, "encryption and audit", r.testSafeguards)
	step(t, "reboot", func(t *testing.T) {
		s.PowerOff(t, s.node)
		s.PowerOn(t, s.node)
		s.wait(t, waitBoot)
		r.requireNothingLeft(t)
		s.requireAlive(t)
	})
}

// testForgedMirror changes the image of a mirror pod through the API. recover must not write it into the lost manifest.
func (r *reader) testForgedMirror(t *testing.T) {
	const file = lab.ManifestDir + "/kube-controller-manager.yaml"
	pod := "pod/kube-controller-manager-" + r.node.Name
	r.kubectl(t, "-n", "kube-system", "wait", "--timeout=2m", "--for=create", "--for=condition=Ready", pod)
	r.kubectl(t, "-n", "kube-system", "set", "image", pod, "*=foreign.example/kube-controller-manager:v1.37.0")
	r.node.Shell(t, "mv "+file+" /run/lost")

	r.awaitDiagnosis(t, "confirms the image")
	requireCode(t, stuck, r.work.Run(t, "bash", "-c", r.recoverCommand()+" --yes --accept restart,reconfigure"))
	r.node.Shell(t, "test ! -e "+file)

	r.node.Shell(t, "mv /run/lost /root/kube-controller-manager.yaml")
	r.fixFiles(t, "from the copy /root/kube-controller-manager.yaml")
	r.node.Shell(t, "rm /root/kube-controller-manager.yaml")
}

// testExpired lets all certificates expire while the control plane runs, also the workstation's. The kubelet's is in its
// kubeconfig, as on old clusters.
func (r *reader) testExpired(t *testing.T) {
	n := r.node
	own := r.work.Path(".kube/config")
	valid, err := os.ReadFile(own)
	kit.Must(t, err)
	kit.Must(t, os.WriteFile(own, agedConfig(t, n, valid), 0o600))
	defer func() { kit.Must(t, os.WriteFile(own, valid, 0o600)) }()

	age(t, n)
	n.Shell(t, `mkdir -p /root/.kube; cp /etc/kubernetes/admin.conf /root/.kube/config
		cd /var/lib/kubelet/pki
		part() { sed -n "/BEGIN.*$1/,/END.*$1/p" kubelet-client-current.pem | base64 -w0; }
		sed -i "s|client-certificate: .*|client-certificate-data: $(part CERTIFICATE)|; s|client-key: .*|client-key-data: $(part KEY)|" /etc/kubernetes/kubelet.conf
		pkill -9 -f '^(kube-apiserver|kube-controller-manager|kube-scheduler) '; systemctl restart kubelet`)

	r.awaitDiagnosis(t, "renew the certificates with kubeadm")
	old := n.Read(t, pki+"/apiserver.crt")
	requireCode(t, refused, r.work.Run(t, "bash", "-c", r.recoverCommand()+" --yes"))
	requireEqual(t, "the certificate after --yes alone", string(old), string(n.Read(t, pki+"/apiserver.crt")))

	requireText(t, r.fixFiles(t, "/root/.kube/config"), "kubeconfig")
	n.Must(t, "kubectl", "--kubeconfig", "/root/.kube/config", "get", "nodes")
	n.Shell(t, "! kubeadm certs check-expiration | grep -i invalid")
	requireText(t, string(n.Read(t, "/etc/kubernetes/kubelet.conf")), "client-certificate: /var/lib/kubelet/pki/kubelet-client-current.pem")
	r.requireKept(t, pki+"/apiserver.key")
}

// awaitMirrors waits until the data has ready mirror pods, as that of any cluster that is older than a minute.
func (r *reader) awaitMirrors(t *testing.T) {
	t.Helper()
	for _, component := range []string{"etcd", "kube-apiserver"} {
		r.kubectl(t, "-n", "kube-system", "wait", "--timeout=2m", "--for=create", "--for=condition=Ready", "pod/"+component+"-"+r.node.Name)
	}
}

// halt runs a script on the node while its kubelet and its pods are stopped.
func (r *reader) halt(t *testing.T, script string) {
	t.Helper()
	r.node.Shell(t, "systemctl stop kubelet\ncrictl stop -t 0 $(crictl ps -q)\ncrictl rmp -af\n"+script+"\nsystemctl start kubelet")
}

// fixFiles waits until recover shows a text, lets it act, and returns its output. A second recover must find nothing.
func (r *reader) fixFiles(t *testing.T, shown string, moreRisks ...string) string {
	t.Helper()
	r.awaitDiagnosis(t, shown)
	risks := strings.Join(append([]string{"restart", "reconfigure"}, moreRisks...), ",")
	result := r.work.Run(t, "bash", "-c", r.recoverCommand()+" --yes --accept "+risks)
	t.Log(result.Stderr, result.Stdout)
	requireCode(t, done, result)

	again := r.work.Run(t, "bash", "-c", r.recoverCommand()+" --yes")
	requireCode(t, done, again)
	requireText(t, again.Stdout, "Nothing to recover")
	r.eventually(t, func(ctx context.Context) error {
		got, err := r.node.Try(ctx, "kubectl", kubeconfig, "-n", "shop", "get", "configmap", "kept", "-o", "yaml")
		if err == nil && !strings.Contains(got.Stdout, lastValue) {
			return fmt.Errorf("the last write is missing: %s%s", got.Stdout, got.Stderr)
		}
		return err
	})
	return result.Stderr + result.Stdout
}

// requireKept checks that an action has kept a copy of a file.
func (r *reader) requireKept(t *testing.T, file string) {
	t.Helper()
	r.node.Shell(t, `ls /var/lib/etcd-restore/kept-*"$1"`, file)
}
