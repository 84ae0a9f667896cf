package etcdrestore_test

import (
	"os"
	"path/filepath"
	"testing"
)

// hosts does not store a file that every later command would refuse.
func TestHostsRefusesNoProgram(t *testing.T) {
	file := filepath.Join(t.TempDir(), "hosts.yaml")
	t.Setenv("ETCD_RESTORE_HOSTS_FILE", file)
	got := run(t, "hosts", "--kubeconfig", os.DevNull, "--node-program", "program_test.go")
	if _, err := os.Stat(file); err == nil || got.code == 0 || !says(got, "is not a program") {
		t.Errorf("%+v, %v", got, err)
	}
}
