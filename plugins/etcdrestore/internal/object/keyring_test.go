package object

import (
	"errors"
	"fmt"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/test/support/encryptiontest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestKeysOfSeveralNodes has a rotation that only the second node has completed. Both use one name for different keys.
func TestKeysOfSeveralNodes(t *testing.T) {
	t.Parallel()
	old, rotated := encryptiontest.NewKey("one", 16), encryptiontest.NewKey("one", 32)
	k := &keyring{}
	for _, providers := range [][]string{
		{encryptiontest.Provider("aescbc", old)},
		{encryptiontest.Provider("secretbox", rotated), encryptiontest.Provider("aescbc", rotated)},
	} {
		config, err := encryption.Read([]byte(encryptiontest.Config(`configmaps, "*.example.com"`, providers...)))
		kit.Must(t, err)
		k.sources = append(k.sources, keyFile{config: config})
	}
	d := k.decrypters(t.Context())(kubeobject.NewLayout(kubeobject.DefaultPrefix))

	// A wrong key of aescbc yields valid padding for one value in 250.
	for n := range 2000 {
		plain := fmt.Sprintf(`{"n": %d}`, n)
		key := []string{"/registry/configmaps/shop/a", "/registry/example.com/widgets/shop/a"}[n%2]
		kind := []string{"aescbc", "aescbc", "secretbox"}[n%3]
		got, err := d.Decrypt(key, encryptiontest.Encrypt(t, kind, rotated, key, []byte(plain)))
		if err != nil || string(got) != plain {
			t.Fatalf("%s with %s: %q, %v", key, kind, got, err)
		}
	}

	const key = "/registry/configmaps/shop/a"
	if _, err := d.Decrypt(key, encryptiontest.Encrypt(t, "aesgcm", old, key, []byte("{}"))); !errors.Is(err, kubeobject.ErrEncrypted) {
		t.Errorf("with a provider that no node has: %v", err)
	}
}
