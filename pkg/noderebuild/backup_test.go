package noderebuild

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/encryptioncheck"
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
	check("no files", "", encryptioncheck.ErrUnreadable)
	store("cp1", key)
	check("the right key", dir, nil)
	if needs, err := CheckBackup(t.Context(), w.snapshot, dir); err != nil || needs.Version != "v1.37.2" || needs.Endpoint != "api:6443" {
		t.Errorf("a complete backup: %+v, %v", needs, err)
	}
	store("cp2", encryptiontest.NewKey("old", 32))
	check("one node with an old key", dir, encryptioncheck.ErrUnreadable)

	kit.Must(t, os.RemoveAll(filepath.Join(dir, "cp2")), os.Remove(filepath.Join(dir, "cp1/etc/keys.yaml")))
	check("no file with keys", dir, encryptioncheck.ErrUnreadable)
	if _, err := CheckBackup(t.Context(), w.snapshot, dir); !errors.Is(err, ErrMachine) {
		t.Errorf("a backup without a mounted file: %v, want %v", err, ErrMachine)
	}
}
