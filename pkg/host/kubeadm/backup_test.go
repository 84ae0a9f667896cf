package kubeadm_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// plainNode has what kubeadm writes.
const plainNode = "../../../test/tools/kubeadm/testdata/plain/"

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(plainNode + name)
	kit.Must(t, err)
	return string(text)
}

// newNode returns a node with kubeadm's manifests, certificates and keys.
func newNode(t *testing.T) *nodetest.Node {
	t.Helper()
	n := nodetest.New(t)
	kit.Must(t, os.CopyFS(n.ManifestFolder(), os.DirFS(plainNode+"manifests")))
	for name := range strings.FieldsSeq(authorities + ` apiserver.crt apiserver.key apiserver-etcd-client.key etcd/server.key front-proxy-client.key`) {
		n.Write(t, "/etc/kubernetes/pki/"+name, "-----BEGIN "+name)
	}
	n.Write(t, "/etc/kubernetes/controller-manager.conf", "client-key-data: secret")
	return n
}

const authorities = "ca.crt ca.key etcd/ca.crt etcd/ca.key front-proxy-ca.crt front-proxy-ca.key sa.key sa.pub"

func find(t *testing.T, n *nodetest.Node) *kubeadm.BackupFiles {
	t.Helper()
	pods, err := staticpod.Read(n.ManifestFolder())
	kit.Must(t, err)
	f, err := kubeadm.FindBackupFiles(n.Node, pods)
	kit.Must(t, err)
	return f
}

// names returns the files in the archive that not every cluster has. It checks that the others are there, too.
func names(t *testing.T, f *kubeadm.BackupFiles) (more []string) {
	t.Helper()
	text, err := f.Tar()
	kit.Must(t, err)
	all := strings.Fields(authorities + " old/etcd.yaml old/kube-apiserver.yaml old/kube-controller-manager.yaml old/kube-scheduler.yaml")
	for r := tar.NewReader(bytes.NewReader(text)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		kit.Must(t, err)
		if i := slices.Index(all, strings.TrimPrefix(strings.TrimPrefix(h.Name, "etc/kubernetes/pki/"), "etc/kubernetes/")); i >= 0 {
			all = slices.Delete(all, i, i+1)
		} else {
			more = append(more, "/"+h.Name)
		}
		if h.Mode != 0o600 || h.PAXRecords["comment"] == "" {
			t.Errorf("%+v", h)
		}
	}
	if len(all) > 0 {
		t.Errorf("missing: %q", all)
	}
	return more
}

func digest(t *testing.T, f *kubeadm.BackupFiles) string {
	t.Helper()
	d, err := f.Digest()
	kit.Must(t, err)
	return d
}

// change adds flags and volumes to the manifest of a component.
func change(t *testing.T, n *nodetest.Node, component string, flags, mounts, volumes []string) {
	t.Helper()
	path := filepath.Join(n.ManifestFolder(), component+".yaml")
	text, err := os.ReadFile(path)
	kit.Must(t, err)
	changed := string(text)
	for after, lines := range map[string][]string{"    - " + component + "\n": flags, "    volumeMounts:\n": mounts, "  volumes:\n": volumes} {
		changed = strings.Replace(changed, after, after+strings.Join(append(lines, ""), "\n"), 1)
	}
	kit.Must(t, os.WriteFile(path, []byte(changed), 0o600))
}

// TestPlain backs up a node without additions: only the CAs and kubeadm's manifests are in the archive.
func TestPlain(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	f := find(t, n)
	if more := names(t, f); more != nil || f.Left != nil {
		t.Errorf("unexpected: %q, left: %q", more, f.Left)
	}
	before := digest(t, f)
	n.Write(t, "/etc/kubernetes/pki/apiserver.key", "renewed")
	if now := digest(t, find(t, n)); now != before {
		t.Error("the digest depends on a certificate that kubeadm recreates")
	}
	n.Write(t, "/etc/kubernetes/manifests/etcd.yaml", read(t, "joined/manifests/etcd.yaml"))
	if now := digest(t, find(t, n)); now != before {
		t.Error("the digest differs between nodes of a cluster")
	}
	change(t, n, "kube-apiserver", []string{"    - --max-requests-inflight=800"}, nil, nil)
	changed := digest(t, find(t, n))
	if changed == before {
		t.Error("the digest does not depend on an added flag")
	}
	before = changed
	n.Write(t, "/etc/kubernetes/pki/sa.key", "another")
	if now := digest(t, find(t, n)); now == before {
		t.Error("the digest does not depend on a key")
	}
}

// TestOwnFiles backs up files that were added to the control plane, and the files that these name.
func TestOwnFiles(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	change(t, n, "kube-apiserver", []string{
		"    - --encryption-provider-config=/etc/kubernetes/enc/config.yaml",
		"    - --admission-control-config-file=/etc/kubernetes/enc/admission.yaml",
		"    - --audit-policy-file",
		"    - /etc/kubernetes/enc/audit.yaml",
		"    - --audit-log-path=/etc/kubernetes/enc/audit.log",
		"    - --tls-sni-cert-key=/etc/kubernetes/enc/sni.crt,/etc/kubernetes/enc/sni.key:example.org",
		"    - --oidc-ca-file=/etc/kubernetes/enc/gone.crt",
		"    - --token-auth-file=/etc/kubernetes/enc/large.csv",
		"    - --etcd-prefix=/registry",
	}, []string{"    - {mountPath: /etc/kubernetes/enc, name: enc}"}, []string{"  - {name: enc, hostPath: {path: /srv/encryption}}"})
	for name, text := range map[string]string{
		"config.yaml": "keys: []", "admission.yaml": "plugins:\n- name: EventRateLimit\n  path: limits.yaml\n", "limits.yaml": "limits: []",
		"audit.yaml": "rules:\n- nonResourceURLs: [/healthz*]\n", "audit.log": "{}", "sni.crt": "-----BEGIN", "sni.key": "-----BEGIN",
		"large.csv": strings.Repeat("x", 1<<20+1), "unused.yaml": "no flag names this file",
	} {
		n.Write(t, "/srv/encryption/"+name, text)
	}
	n.Write(t, "/etc/kubernetes/manifests/haproxy.yaml", `apiVersion: v1
kind: Pod
metadata: {name: haproxy, namespace: kube-system}
spec:
  containers:
  - {name: haproxy, image: haproxy, volumeMounts: [{name: c, mountPath: /usr/local/etc/haproxy/haproxy.cfg}, {name: a, mountPath: /admin.conf}]}
  volumes:
  - {name: c, hostPath: {path: /etc/haproxy/haproxy.cfg}}
  - {name: a, hostPath: {path: /etc/kubernetes/admin.conf}}
`)
	n.Write(t, "/etc/haproxy/haproxy.cfg", "frontend apiserver\n")
	n.Write(t, "/etc/kubernetes/admin.conf", "client-key-data: secret")

	f := find(t, n)
	want := []string{
		"/etc/haproxy/haproxy.cfg", "/etc/kubernetes/manifests/haproxy.yaml",
		"/srv/encryption/admission.yaml", "/srv/encryption/audit.yaml", "/srv/encryption/config.yaml", "/srv/encryption/limits.yaml",
		"/srv/encryption/sni.crt", "/srv/encryption/sni.key",
	}
	if diff := cmp.Diff(want, names(t, f)); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if diff := cmp.Diff([]string{"/srv/encryption/gone.crt is not there", "/srv/encryption/large.csv is larger than 1 MB"}, f.Left); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	before := digest(t, f)
	kit.Must(t, os.Remove(n.Path("/etc/haproxy/haproxy.cfg"))) // as a helper pod sees the node
	if now := digest(t, find(t, n)); now != before {
		t.Error("the digest depends on a file that helper pods cannot read")
	}
	n.Write(t, "/srv/encryption/limits.yaml", "limits: [more]")
	if now := digest(t, find(t, n)); now == before {
		t.Error("the digest does not depend on a configuration file")
	}
}

// TestSuperAdmin uses kube-vip, which mounts super-admin.conf on the first machine of a cluster: the others
// do not have that file.
func TestSuperAdmin(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	digestWith := func(kubeconfig string) string {
		n.Write(t, "/etc/kubernetes/manifests/kube-vip.yaml", `apiVersion: v1
kind: Pod
metadata: {name: kube-vip, namespace: kube-system}
spec:
  containers: [{name: kube-vip, image: kube-vip, volumeMounts: [{name: c, mountPath: /etc/kubernetes/admin.conf}]}]
  volumes: [{name: c, hostPath: {path: /etc/kubernetes/`+kubeconfig+`}}]
`)
		return digest(t, find(t, n))
	}
	if digestWith("super-admin.conf") != digestWith("admin.conf") {
		t.Error("the backup needs super-admin.conf, which machines that join do not have")
	}
}

// TestURL has a static pod that mounts the whole node. The slashes in a URL do not begin a path.
func TestURL(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.Write(t, "/etc/kubernetes/manifests/all.yaml", `apiVersion: v1
kind: Pod
metadata: {name: all, namespace: kube-system}
spec:
  containers: [{name: all, image: all, command: [all, "--url=https://10.0.0.1.example:2379"], volumeMounts: [{name: n, mountPath: /}]}]
  volumes: [{name: n, hostPath: {path: /}}]
`)
	if left := find(t, n).Left; len(left) > 0 {
		t.Errorf("taken for files: %q", left)
	}
}

// TestNoServer checks that a node without an API server is refused, as during a restore.
func TestNoServer(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	kit.Must(t, os.Remove(filepath.Join(n.ManifestFolder(), "kube-apiserver.yaml")))
	pods, err := staticpod.Read(n.ManifestFolder())
	kit.Must(t, err)
	if f, err := kubeadm.FindBackupFiles(n.Node, pods); err == nil {
		t.Errorf("%+v", f)
	}
}

// However a component names a file, it is stored. If a backup lacks it, Missing returns it.
func TestEveryNamedFile(t *testing.T) {
	t.Parallel()
	const pki = "/etc/kubernetes/pki/"
	config := func(text string) [2]string { return [2]string{"args: [--config=DIR/outer.yaml]", text} }
	for file, tc := range map[string][2]string{ // the fields of the container, and the text of outer.yaml
		"apiserver-audit.yaml":      {"args: [--audit-policy-file=FILE]"},
		"apiserver/sni.key":         {"args: ['--tls-sni-cert-key=DIR/apiserver.crt,FILE:example.org']"},
		"front-proxy-client-ca.crt": {"args: [--client-ca-file, FILE]"},
		"etcd/peer.crl":             {"env: [{name: ETCD_PEER_CRL_FILE, value: FILE}]"},
		"tokens":                    {"args: [--logtostderr, --token-auth-file=FILE]"},
		"topology":                  {"args: [--topology-config=FILE]"},
		"audit-log":                 {"args: [--audit-policy-file=FILE, --audit-log-path=DIR/audit.json]"},
		"with space.yaml":           {"args: [--config=FILE]"},
		"relative.yaml":             {"workingDir: DIR, args: [--config=relative.yaml]"},
		"variable.yaml":             {"env: [{name: D, value: DIR}], args: [--config=$(D)/variable.yaml]"},
		"script.cfg":                {`command: [sh, -ec, 'x -f "FILE"; exit']`},
		"conf.d/one":                {"args: [--config-dir=DIR/conf.d]"},
		"limits":                    config("plugins: [{name: EventRateLimit, path: limits}]"),
		"apiserver-webhook.key":     config("users: [{user: {client-key: FILE}}]"),
		"scheduler":                 config(`{"clientConnection":{"kubeconfig":"FILE"}}`),
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			fill := strings.NewReplacer("_FILE", "_FILE", "FILE", pki+file, "DIR", filepath.Clean(pki)).Replace
			text := fill(`apiVersion: v1
kind: Pod
metadata: {name: own}
spec:
  containers: [{name: own, image: own, volumeMounts: [{name: v, mountPath: DIR}], ` + tc[0] + `}]
  volumes: [{name: v, hostPath: {path: DIR}}]
`)
			n.Write(t, "/etc/kubernetes/manifests/own.yaml", text)
			n.Write(t, pki+"outer.yaml", fill(tc[1]))
			pod, err := staticpod.Parse([]byte(text))
			kit.Must(t, err)
			missing, err := kubeadm.MissingFiles([]*staticpod.Manifest{pod}, kubeadm.DefaultPlaces(), n.Path)
			if err != nil || len(missing) != 1 || !strings.HasPrefix(pki+file, missing[0]) {
				t.Errorf("missing: %q, %v", missing, err)
			}
			n.Write(t, pki+file, "content")
			if f := find(t, n); !slices.Contains(names(t, f), pki+file) || f.Left != nil {
				t.Errorf("stored: %q, left: %q", names(t, f), f.Left)
			}
		})
	}
}

// The archive has the modes of directories. They do not change the digest, which has to match those of stored backups.
func TestDirectoryModes(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	before, err := find(t, n).Digest()
	kit.Must(t, err)
	for _, mode := range []os.FileMode{0o700, 0o750} {
		kit.Must(t, os.Chmod(n.PKI(""), mode))
		f := find(t, n)
		if digest, err := f.Digest(); err != nil || digest != before {
			t.Errorf("digest %s, %v", digest, err)
		}
		text, err := f.Tar()
		kit.Must(t, err)
		r, h := tar.NewReader(bytes.NewReader(text)), new(tar.Header)
		for h.Name != "etc/kubernetes/pki/ca.crt" {
			h, err = r.Next()
			kit.Must(t, err)
		}
		if modes, err := disk.ModesInHeader(h); err != nil || len(modes.Dirs) != 3 || modes.Dirs[0] != mode {
			t.Errorf("%o: %o, %v", mode, modes.Dirs, err)
		}
	}
}
