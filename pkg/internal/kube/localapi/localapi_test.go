package localapi

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/apiserver"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestCheck checks that any file with credentials is enough, and that the error names the first file if there
// is none.
func TestCheck(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := Access{"https://198.51.100.11:6443", []string{dir + "/admin.conf", dir + "/super-admin.conf"}}
	if err := a.Check(); !errors.Is(err, apiserver.ErrCredentials) || !strings.Contains(err.Error(), "/admin.conf") {
		t.Errorf("got %v", err)
	}
	config := `{apiVersion: v1, kind: Config, current-context: x, contexts: [{name: x, context: {cluster: x, user: x}}],
clusters: [{name: x, cluster: {server: "https://198.51.100.1:6443"}}], users: [{name: x, user: {token: secret}}]}`
	kit.Must(t, os.WriteFile(dir+"/super-admin.conf", []byte(config), 0o600))
	if err := a.Check(); err != nil {
		t.Error(err)
	}
}
