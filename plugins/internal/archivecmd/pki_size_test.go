package archivecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestPackTooMuch(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "ca.crt")
	kit.Must(t, os.WriteFile(file, nil, 0o600), os.Truncate(file, int64(bounded.PKI)+1))
	if _, err := Pack(filepath.Dir(file)); err == nil || !strings.Contains(err.Error(), "more than 64 MiB") {
		t.Errorf("got %v", err)
	}
}
