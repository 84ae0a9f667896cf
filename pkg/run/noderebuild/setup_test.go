package noderebuild

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const clusterHead = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"

// configureWith sets the files of the plan, and configures it with the user's file for kubeadm.
func (w *world) configureWith(t *testing.T, config string) (err error) {
	t.Helper()
	w.plan.Files, err = filesIn(w.plan.PKI, w.plan.Member)
	kit.Must(t, err)
	return w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot, Config: config})
}

func (w *world) paths() (all []string) {
	for _, f := range w.plan.Files {
		all = append(all, f.Path)
	}
	return slices.Sorted(slices.Values(all))
}

// storeManifests adds kubeadm's manifests for a certificatesDir to the copy of a machine.
func storeManifests(t *testing.T, root, dir string) {
	t.Helper()
	for _, c := range nodesetup.Components() {
		write(t, filepath.Join(root, kubeadm.OldManifests, c+".yaml"), strings.ReplaceAll(manifest(t, c), pkiDir, dir))
	}
}

// A copy of only the CAs goes to the configured directory: kubeadm would create new CAs there.
func TestConfiguredCertificatesDir(t *testing.T) {
	t.Parallel()
	const dir = "/var/lib/minikube/certs"
	w := newWorld(t, "api:6443")
	write(t, w.host.Path(dir+"/apiserver.crt"), "from before")
	kit.Must(t, w.configureWith(t, clusterHead+"certificatesDir: "+dir+"/\n"))
	kit.Must(t, w.plan.isFree(w.host), w.plan.hasFiles(w.host))

	for _, name := range kubeadm.AuthorityFiles() {
		if !slices.Contains(w.paths(), dir+"/"+name) {
			t.Errorf("%s is not in %q", name, w.paths())
		}
	}
	if !strings.Contains(w.plan.Config, "certificatesDir: "+dir+"\n") || !slices.Equal(w.plan.Before, []string{dir + "/apiserver.crt"}) {
		t.Errorf("before: %q\n%s", w.plan.Before, w.plan.Config)
	}

	write(t, w.host.Path(dir+"/etcd/peer.key"), "of kubeadm")
	write(t, w.host.Path(dir+"/ca.crt"), "of another program")
	kit.Must(t, (&machine{plan: w.plan, host: w.host}).removeIssued())
	if left := files(t, w.host.Path(dir)); len(left) != 1 || left["ca.crt"] == "" {
		t.Errorf("after a reset: %q", left)
	}
	if err := w.plan.isFree(w.host); err == nil || !strings.Contains(err.Error(), "of another cluster") {
		t.Errorf("with another CA: %v", err)
	}
}

// The stored manifests name the directory. Earlier versions have stored the CAs of kubespray's nodes at the link pki, and the
// certificates of the machine, too.
func TestStoredCertificatesDir(t *testing.T) {
	t.Parallel()
	const dir = "/etc/kubernetes/ssl"
	for _, at := range []string{dir, pkiDir} {
		w := newWorld(t, "api:6443")
		backup := t.TempDir()
		root := filepath.Join(backup, "cp1")
		kit.Must(t, os.CopyFS(filepath.Join(root, at), os.DirFS(w.plan.PKI)))
		storeManifests(t, root, dir)
		write(t, filepath.Join(root, "etc/keys.yaml"), "")
		write(t, filepath.Join(root, dir, "apiserver.key"), "of the old machine")
		_, err := CheckBackup(t.Context(), w.snapshot, backup)
		kit.Must(t, err, CheckPKI(backup))

		w.plan.Files, err = filesIn(backup, "cp1")
		kit.Must(t, err, w.plan.placeAuthorities(backup, nil))
		w.plan.bringClientCA(map[string]any{"authentication": map[string]any{"x509": map[string]any{"clientCAFile": pkiDir + "/ca.crt"}}})
		want := []string{"/etc/keys.yaml", pkiDir + "/ca.crt"}
		for _, name := range slices.Sorted(slices.Values(kubeadm.AuthorityFiles())) {
			want = append(want, dir+"/"+name)
		}
		if diff := cmp.Diff(want, w.paths()); diff != "" {
			t.Errorf("stored at %s: -want +got\n%s", at, diff)
		}
	}
}

func TestExternalCA(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "api:6443")
	kit.Must(t, os.Remove(filepath.Join(w.plan.PKI, "ca.key")))
	backup := t.TempDir()
	kit.Must(t, os.CopyFS(filepath.Join(backup, "cp1", pkiDir), os.DirFS(w.plan.PKI)))

	_, err := CheckBackup(t.Context(), w.snapshot, backup)
	for _, err := range []error{err, CheckPKI(backup)} {
		if !errors.Is(err, ErrMachine) || !strings.Contains(err.Error(), "lacks ca.key, as with an external CA") || hint.Of(err) == "" {
			t.Errorf("got %v", err)
		}
	}
}

func TestStaticPodPath(t *testing.T) {
	t.Parallel()
	const stored = "kind: KubeletConfiguration\nstaticPodPath: /etc/pods\n"
	w := newWorld(t, "api:6443", fixture.Value{Key: "/registry/configmaps/" + kubeletConfig, Value: fmt.Appendf(nil,
		`{"apiVersion":"v1","kind":"ConfigMap","metadata":{},"data":{"kubelet":%q}}`, stored)})
	backup := t.TempDir()
	kit.Must(t, os.CopyFS(filepath.Join(backup, "cp1", pkiDir), os.DirFS(w.plan.PKI)))
	write(t, filepath.Join(backup, "cp1/etc/keys.yaml"), "")

	_, err := CheckBackup(t.Context(), w.snapshot, backup)
	for _, err := range []error{err, w.configureWith(t, "")} {
		if !errors.Is(err, ErrMachine) || !strings.Contains(err.Error(), `staticPodPath "/etc/pods"`) || hint.Of(err) == "" {
			t.Errorf("got %v", err)
		}
	}

	// The two ways in the hint.
	kit.Must(t, w.configureWith(t, clusterHead+"---\nkind: KubeletConfiguration\nstaticPodPath: /etc/kubernetes/manifests\n"))
	if !strings.Contains(w.plan.Config, "staticPodPath: /etc/kubernetes/manifests\n") {
		t.Error(w.plan.Config)
	}
	kit.Must(t, os.MkdirAll(w.host.Path("/etc/kubernetes/manifests"), 0o700), os.Symlink("kubernetes/manifests", w.host.Path("/etc/pods")))
	kit.Must(t, w.configureWith(t, ""))
}

// The old kubelet's static pods and runtime are used again, and its flags are listed as lost.
func TestOldKubelet(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "api:6443")
	root := t.TempDir()
	kit.Must(t, os.CopyFS(filepath.Join(root, pkiDir), os.DirFS(w.plan.PKI)))
	w.plan.PKI = root
	write(t, filepath.Join(root, "etc/pods/kube-vip.yaml"), "")
	write(t, filepath.Join(root, kubeadm.OldKubelet),
		`{"staticPodPath":"/etc/pods","containerRuntimeEndpoint":"unix:///run/cri-dockerd.sock","flags":["--node-ip=198.51.100.1"]}`)

	kit.Must(t, w.configureWith(t, ""))
	if paths := w.paths(); !slices.Contains(paths, "/etc/kubernetes/manifests/kube-vip.yaml") || slices.Contains(paths, kubeadm.OldKubelet) {
		t.Errorf("files: %q", paths)
	}
	if !slices.Equal(w.plan.Lost["kubelet"], []string{"--node-ip=198.51.100.1"}) {
		t.Errorf("lost: %q", w.plan.Lost)
	}
	if strings.Contains(w.plan.Config, "criSocket") {
		t.Error("the machine has another runtime, which kubeadm does not detect now")
	}

	write(t, w.host.Path("/run/cri-dockerd.sock"), "")
	write(t, w.host.Path("/run/own.sock"), "")
	for config, want := range map[string]string{
		"": "unix:///run/cri-dockerd.sock",
		clusterHead + "---\nkind: InitConfiguration\nnodeRegistration: {criSocket: /run/own.sock}\n": "unix:///run/own.sock",
	} {
		kit.Must(t, w.configureWith(t, config))
		if !strings.Contains(w.plan.Config, "criSocket: "+want+"\n") || !slices.Equal(w.plan.runtimeFlags(), []string{"--cri-socket", want}) {
			t.Errorf("want %s in\n%s", want, w.plan.Config)
		}
	}
}

// With a copy of only the CAs, the snapshot shows the port of the API server and the runtime.
func TestSetupInSnapshot(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "api:8443",
		fixture.Value{Key: "/registry/pods/kube-system/kube-apiserver-cp1", Value: []byte(`{"apiVersion":"v1","kind":"Pod","metadata":{},` +
			`"spec":{"containers":[{"name":"kube-apiserver","command":["kube-apiserver","--secure-port=8443"]}]}}`)},
		fixture.Value{Key: "/registry/minions/cp1", Value: []byte(`{"apiVersion":"v1","kind":"Node","metadata":{"name":"cp1",` +
			`"labels":{"` + controlPlaneRole + `":""},"annotations":{"` + socketAnnotation + `":"unix:///run/crio/crio.sock"}}}`)})
	write(t, w.host.Path("/run/crio/crio.sock"), "")

	kit.Must(t, w.configureWith(t, ""))
	if w.plan.port() != 8443 || w.plan.CRISocket != "unix:///run/crio/crio.sock" {
		t.Errorf("port %d, runtime %q", w.plan.port(), w.plan.CRISocket)
	}

	w.plan.Port = 0
	kit.Must(t, w.configureWith(t, clusterHead+"apiServer: {extraArgs: [{name: secure-port, value: '7443'}]}\n"))
	if !strings.Contains(w.plan.Config, "bindPort: 7443\n") {
		t.Error(w.plan.Config)
	}
}

// etcd gets kubeadm's ports, and no variable that makes it ignore the restored log.
func TestEtcdSettings(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "api:6443")
	kit.Must(t, w.configureWith(t, clusterHead+`
apiServer: {extraArgs: [{name: etcd-servers, value: "https://127.0.0.1:12379"}]}
etcd:
  local:
    extraEnvs: [{name: ETCD_WAL_DIR, value: /wal}, {name: ETCD_LOG_LEVEL, value: warn}]
    extraArgs:
    - {name: listen-peer-urls, value: "https://0.0.0.0:12380"}
    - {name: listen-client-urls, value: "https://0.0.0.0:2379"}
`))

	want := map[string][]string{
		"etcd":           {"ETCD_WAL_DIR=/wal", "--listen-peer-urls=https://0.0.0.0:12380"},
		"kube-apiserver": {"--etcd-servers=https://127.0.0.1:12379"},
	}
	if diff := cmp.Diff(want, w.plan.Lost); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	for text, stays := range map[string]bool{"12379": false, "12380": false, "ETCD_WAL_DIR": false, "ETCD_LOG_LEVEL": true, "0.0.0.0:2379": true} {
		if strings.Contains(w.plan.Config, text) != stays {
			t.Errorf("%s stays: %t\n%s", text, !stays, w.plan.Config)
		}
	}
}
