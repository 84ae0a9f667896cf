//go:build e2e

package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The CA files of a cluster are stored next to its archive. status reports when they have changed, and
// get-pki returns the files of the node.
func (s *scene) testKeepPKI(t *testing.T) {
	a := install(t, s)
	state := func() string {
		var status struct{ PKI struct{ State string } }
		kit.Must(t, json.Unmarshal([]byte(a.must(t, plugin, "archive", "status", "-o", "json")), &status))
		return status.PKI.State
	}
	if got := state(); got != "missing" {
		t.Errorf("at first: %q", got)
	}
	a.must(t, plugin, "archive", "keep-pki", archiveURL, "--yes")
	if got := state(); got != "kept" {
		t.Errorf("kept: %q", got)
	}
	a.node.Shell(t, "echo >> /etc/kubernetes/pki/sa.pub")
	if got := state(); got != "outdated" {
		t.Errorf("changed: %q", got)
	}
	if page := a.must(t, plugin, "status"); !strings.Contains(page, "have changed") {
		t.Error("status does not show that the files have changed")
	}
	a.must(t, plugin, "archive", "keep-pki", "--yes")
	if got := state(); got != "kept" {
		t.Errorf("kept again: %q", got)
	}

	dir := a.work.Path("pki")
	a.must(t, plugin, "archive", "get-pki", archiveURL, dir)
	for _, name := range []string{"ca.crt", "ca.key", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key", "sa.key", "sa.pub"} {
		name = "/etc/kubernetes/pki/" + name
		got, err := os.ReadFile(filepath.Join(dir, "cp1", name))
		kit.Must(t, err)
		if want := a.node.Must(t, "cat", name); string(got) != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	a.removeArchivers(t)
}
