package etcdrestore_test

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestValuesNeedTheHash checks that no command passes on, or approves, the values of a snapshot whose SHA-256 is wrong or cut off.
func TestValuesNeedTheHash(t *testing.T) {
	t.Parallel()
	const damaged = 5
	dir := t.TempDir()
	path, config := filepath.Join(dir, "s.db"), filepath.Join(dir, "keys.yaml")
	const plain = `{"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration", "resources": [{"resources": ["secrets"], "providers": [{"identity": {}}]}]}`
	kit.Must(t, os.WriteFile(config, []byte(plain), 0o600))
	kit.Must(t, fixture.Write(path, fixture.Options{Keys: 10, Bytes: 10_000, Also: []fixture.Value{fixture.Lease(time.Now())}}))
	intact, err := os.ReadFile(path)
	kit.Must(t, err)

	database := string(intact[:len(intact)-sha256.Size])
	for what, content := range map[string]string{"cut off": database, "wrong": database + strings.Repeat("x", sha256.Size)} {
		kit.Must(t, os.WriteFile(path, []byte(content), 0o600))
		for _, args := range [][]string{
			{"get", path, "leases/cp1", "-n", "kube-node-lease"},
			{"undo", path, "leases/cp1", "-n", "kube-node-lease", "--server", empty(t)},
			{"diff", path, path},
			{"check-encryption", path, "--encryption-provider-config", config},
		} {
			if got := run(t, args...); got.code != damaged {
				t.Errorf("%s, with a SHA-256 that is %s: %+v", args[0], what, got)
			}
		}
	}
}
