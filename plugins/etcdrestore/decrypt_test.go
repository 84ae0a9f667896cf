package etcdrestore_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/encryptiontest"
)

// TestKeysFromPipe reads the keys from a pipe, which can be read only once. The API servers use another
// prefix, which the user does not have to name.
func TestKeysFromPipe(t *testing.T) {
	t.Parallel()
	const secret, plain = "/k8s/secrets/shop/s", `{"kind":"Secret","apiVersion":"v1","metadata":{"name":"s","namespace":"shop"},"data":{"a":"b25l"}}`
	key, dir := encryptiontest.NewKey("one", 32), t.TempDir()
	var files []string
	for _, kind := range []string{"aesgcm", "secretbox"} {
		files = append(files, filepath.Join(dir, kind))
		err := fixture.Write(files[len(files)-1], fixture.Options{Bytes: 10_000, Also: []fixture.Value{
			{Key: "/k8s/namespaces/kube-system", Value: []byte("k8s\x00")},
			{Key: "/k8s/pods/" + kind, Value: []byte("k8s\x00")}, // so that the Secrets have other revisions
			{Key: secret, Value: encryptiontest.Encrypt(t, kind, key, secret, []byte(plain))},
		}})
		if err != nil {
			t.Fatal(err)
		}
	}
	config := encryptiontest.Config("secrets", encryptiontest.Provider("aesgcm", key), encryptiontest.Provider("secretbox", key))
	for want, args := range map[string][]string{
		"b25l": {"get", files[0], "secret/s", "--show-secrets", "-o", "jsonpath={.data.a}"},
		"":     {"diff", files[0], files[1], "secrets", "-o", "name"},
	} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if _, err := w.WriteString(config); err != nil {
			t.Fatal(err)
		}
		w.Close()
		got := run(t, append(args, "--encryption-provider-config", fmt.Sprintf("/dev/fd/%d", r.Fd()))...)
		if got.code != 0 || got.out != want {
			t.Errorf("%v: %+v", args, got)
		}
	}
}
