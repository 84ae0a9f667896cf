package noderebuild

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/encryptiontest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const encryptingServer = `apiVersion: v1
kind: Pod
metadata: {name: kube-apiserver}
spec:
  containers:
  - name: kube-apiserver
    command: [kube-apiserver, --encryption-provider-config=/keys.yaml]
    volumeMounts: [{name: keys, mountPath: /keys.yaml}]
  volumes: [{name: keys, hostPath: {path: /etc/keys.yaml}}]
`

func TestCheckKeys(t *testing.T) {
	t.Parallel()
	const secret = "/registry/secrets/shop/database"
	key := encryptiontest.NewKey("new", 32)
	w := newWorld(t, "api:6443", fixture.Value{Key: secret, Value: encryptiontest.Encrypt(t, "aesgcm", key, secret, []byte(`{"apiVersion":"v1","kind":"Secret"}`))})
	dir := t.TempDir()
	store := func(node string, key encryptiontest.Key) {
		writePKI(t, filepath.Join(dir, node, pkiDir))
		write(t, filepath.Join(dir, node, "etc/kubernetes/old/kube-apiserver.yaml"), encryptingServer)
		write(t, filepath.Join(dir, node, "etc/keys.yaml"), encryptiontest.Config("secrets", encryptiontest.Provider("aesgcm", key), "identity: {}"))
	}
	check := func(what, dir string, want error) {
		t.Helper()
		if _, err := CheckKeys(t.Context(), w.snapshot, dir); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
	}
	check("no files", "", contents.ErrUnreadable)
	store("cp1", key)
	check("the right key", dir, nil)
	if needs, err := CheckBackup(t.Context(), w.snapshot, dir); err != nil || needs.Version != "v1.37.2" || needs.Endpoint != "api:6443" {
		t.Errorf("a complete backup: %+v, %v", needs, err)
	}
	store("cp2", encryptiontest.NewKey("old", 32))
	check("one node with an old key", dir, contents.ErrUnreadable)

	kit.Must(t, os.RemoveAll(filepath.Join(dir, "cp2")), os.Remove(filepath.Join(dir, "cp1/etc/keys.yaml")))
	check("no file with keys", dir, contents.ErrUnreadable)
	if _, err := CheckBackup(t.Context(), w.snapshot, dir); !errors.Is(err, ErrMachine) {
		t.Errorf("a backup without a mounted file: %v, want %v", err, ErrMachine)
	}
}

// The backup of every node must have each file that a component reads, whichever version has stored it.
func TestCheckBackupNamedFiles(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "api:6443")
	for _, edited := range nodesetup.Components() {
		dir := t.TempDir()
		for _, node := range []string{"cp1", "cp2"} {
			kit.Must(t, os.CopyFS(filepath.Join(dir, node, pkiDir), os.DirFS(w.plan.PKI)))
			write(t, filepath.Join(dir, node, "etc/keys.yaml"), "")
			for _, c := range nodesetup.Components() {
				write(t, filepath.Join(dir, node, kubeadm.OldManifests, c+".yaml"), manifest(t, c))
			}
		}
		_, err := CheckBackup(t.Context(), w.snapshot, dir)
		kit.Must(t, err)
		write(t, filepath.Join(dir, "cp2", kubeadm.OldManifests, edited+".yaml"), strings.NewReplacer(
			"    - "+edited+"\n", "    - "+edited+"\n    - --own-file=/own/file\n",
			"    volumeMounts:\n", "    volumeMounts:\n    - {name: own, mountPath: /own}\n",
			"  volumes:\n", "  volumes:\n  - {name: own, hostPath: {path: /srv}}\n",
		).Replace(manifest(t, edited)))
		_, err = CheckBackup(t.Context(), w.snapshot, dir)
		if !errors.Is(err, ErrMachine) || !strings.Contains(err.Error(), "cp2 lack /srv/file") {
			t.Errorf("%s without its file: %v", edited, err)
		}
		write(t, filepath.Join(dir, "cp2/srv/file"), "")
		if _, err = CheckBackup(t.Context(), w.snapshot, dir); (err != nil) != (edited == nodesetup.EtcdComponent) {
			t.Errorf("%s with its file, which kubeadm mounts for all but etcd: %v", edited, err)
		}
	}
}

// A rebuild decrypts each kind of object that it reads with the stored keys.
func TestEncryptedConfiguration(t *testing.T) {
	t.Parallel()
	key := encryptiontest.NewKey("one", 32)
	var values []fixture.Value
	for name, object := range map[string]string{
		"configmaps/" + kubeadmConfig:         `"kind":"ConfigMap","metadata":{},"data":{"ClusterConfiguration":"kind: ClusterConfiguration\nkubernetesVersion: v1.37.2"}`,
		"minions/cp1":                         `"kind":"Node","metadata":{"name":"cp1","labels":{"` + controlPlaneRole + `":""}}`,
		"daemonsets/kube-system/etcd-archive": `"kind":"DaemonSet","metadata":{},"spec":{"template":{"spec":{"containers":[{"args":["archive","/mnt"]}]}}}`,
	} {
		name = "/registry/" + name
		values = append(values, fixture.Value{Key: name, Value: encryptiontest.Encrypt(t, "aesgcm", key, name, []byte(`{"apiVersion":"v1",`+object+`}`))})
	}
	path := filepath.Join(t.TempDir(), "snapshot.db")
	kit.Must(t, fixture.Write(path, fixture.Options{Keys: 60, Bytes: 100_000, Also: values}))
	file, err := snapshot.OpenContext(t.Context(), path)
	kit.Must(t, err)
	defer file.Close()
	p := &Plan{PKI: t.TempDir(), Member: "new"}
	writePKI(t, filepath.Join(p.PKI, "cp1", pkiDir))
	write(t, filepath.Join(p.PKI, "cp1/etc/kubernetes/old/kube-apiserver.yaml"), encryptingServer)
	write(t, filepath.Join(p.PKI, "cp1/etc/keys.yaml"), encryptiontest.Config("configmaps, nodes, daemonsets.apps", encryptiontest.Provider("aesgcm", key)))

	if needs, err := CheckBackup(t.Context(), file, p.PKI); err != nil || needs.Version != "v1.37.2" {
		t.Errorf("%+v, %v", needs, err)
	}
	_, _, err = p.read(t.Context(), file)
	kit.Must(t, err)
	if p.Archive != "/mnt" || p.keepsTaint() {
		t.Errorf("archive %q, taints %v", p.Archive, p.Tainted)
	}
}
