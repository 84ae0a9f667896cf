package kubeadm_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// nodeWith returns a node on which kubeadm has used another certificatesDir.
func nodeWith(t *testing.T, dir string) *nodetest.Node {
	t.Helper()
	n := nodetest.New(t)
	kit.Must(t, os.RemoveAll(n.Path("/etc/kubernetes/pki")))
	for _, c := range nodesetup.Components() {
		n.Write(t, "/etc/kubernetes/manifests/"+c+".yaml", strings.ReplaceAll(read(t, "manifests/"+c+".yaml"), "/etc/kubernetes/pki", dir))
	}
	for name := range strings.FieldsSeq(authorities + " apiserver.crt apiserver.key etcd/server.key") {
		n.Write(t, dir+"/"+name, "-----BEGIN "+name)
	}
	return n
}

// stored returns the content of the files in the archive, by path.
func stored(t *testing.T, f *kubeadm.BackupFiles) map[string]string {
	t.Helper()
	text, err := f.Tar()
	kit.Must(t, err)
	all := map[string]string{}
	for r := tar.NewReader(bytes.NewReader(text)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return all
		}
		kit.Must(t, err)
		data, err := io.ReadAll(r)
		kit.Must(t, err)
		all["/"+h.Name] = string(data)
	}
}

// hasOnlyAuthorities checks that the archive has all CAs in dir, and no other files except kubeadm's manifests.
func hasOnlyAuthorities(t *testing.T, f *kubeadm.BackupFiles, dir string) {
	t.Helper()
	var want []string
	for name := range strings.FieldsSeq(authorities) {
		want = append(want, dir+"/"+name)
	}
	got := slices.DeleteFunc(slices.Sorted(maps.Keys(stored(t, f))), func(name string) bool { return strings.HasPrefix(name, kubeadm.OldManifests+"/") })
	if diff := cmp.Diff(want, got); diff != "" || f.Left != nil {
		t.Errorf("left %q, -want +got\n%s", f.Left, diff)
	}
}

func TestOtherCertificatesDir(t *testing.T) {
	t.Parallel()
	for _, dir := range []string{"/var/lib/minikube/certs", "/etc/kubernetes/ssl"} {
		n := nodeWith(t, dir)
		n.Write(t, "/etc/kubernetes/pki/ca.crt", "-----BEGIN of kubeadm join")
		hasOnlyAuthorities(t, find(t, n), dir)

		before := digest(t, find(t, n))
		n.Write(t, dir+"/apiserver.key", "renewed")
		if digest(t, find(t, n)) != before {
			t.Errorf("%s: the digest depends on a certificate that kubeadm recreates", dir)
		}
		n.Write(t, dir+"/etcd/ca.key", "another")
		if digest(t, find(t, n)) == before {
			t.Errorf("%s: the digest does not depend on the key of a CA", dir)
		}
	}
}

// The digests are those of the released version, whose backups must still count as current.
func TestReleasedDigests(t *testing.T) {
	t.Parallel()
	linked := nodeWith(t, "/etc/kubernetes/ssl")
	kit.Must(t, os.Symlink("ssl", linked.Path("/etc/kubernetes/pki")))
	hasOnlyAuthorities(t, find(t, linked), "/etc/kubernetes/ssl")

	for want, n := range map[string]*nodetest.Node{"cc1d35e2dddac7cf7c773e441bc637e0": nodeWith(t, "/etc/kubernetes/pki"), "fb96fa08f89cda1c5cecec7a67feb330": linked} {
		n.Write(t, "/var/lib/kubelet/kubeadm-flags.env", `KUBELET_KUBEADM_ARGS="--node-ip=198.51.100.11"`)
		if got := digest(t, find(t, n)); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestNoAuthority(t *testing.T) {
	t.Parallel()
	n := nodeWith(t, "/srv/certs")
	kit.Must(t, os.RemoveAll(n.Path("/srv/certs")))
	pods, err := staticpod.Read(n.ManifestFolder())
	kit.Must(t, err)

	_, err = kubeadm.FindBackupFiles(n.Node, pods)
	if !errors.Is(err, kubeadm.ErrNoAuthority) || !strings.Contains(err.Error(), "/srv/certs") || hint.Of(err) == "" {
		t.Errorf("got %v", err)
	}
}

func TestKubeletSettings(t *testing.T) {
	t.Parallel()
	n := nodeWith(t, "/etc/kubernetes/pki")
	kit.Must(t, os.Rename(n.Path("/etc/kubernetes/manifests"), n.Path("/etc/pods")))
	n.Write(t, "/var/lib/kubelet/config.yaml", "staticPodPath: /etc/pods\n")
	n.Write(t, "/var/lib/kubelet/kubeadm-flags.env",
		`KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/cri-dockerd.sock --hostname-override=cp1 --node-ip=198.51.100.11"`+"\n")

	want := `{"staticPodPath":"/etc/pods","containerRuntimeEndpoint":"unix:///run/cri-dockerd.sock","flags":["--node-ip=198.51.100.11"]}`
	if got := stored(t, find(t, n))[kubeadm.OldKubelet]; got != want {
		t.Errorf("got %s", got)
	}
}
