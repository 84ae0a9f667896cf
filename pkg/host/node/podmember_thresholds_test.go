package node

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestSecretWithManyFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	m := &PodMember{env: map[string]string{VarSecrets: dir}}
	for n := 1; n <= mostFiles+1; n++ {
		kit.Must(t, os.WriteFile(filepath.Join(dir, strconv.Itoa(n)), nil, 0o600))
		if got, tried := len(m.secretPairs()), min(n, mostFiles); got != tried*tried {
			t.Errorf("%d files: %d pairs", n, got)
		}
	}
}
