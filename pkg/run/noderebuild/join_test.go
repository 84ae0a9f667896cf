package noderebuild

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// The released function has no plan, so it gives kubeadm no configuration.
func TestJoinWithoutPlan(t *testing.T) {
	need.Linux(t)
	key := strings.Repeat("0f", 32)
	dir := t.TempDir()
	script := "#!/bin/sh\nif [ \"$*\" = 'init phase upload-certs --upload-certs' ]; then echo " + key + "; else echo \"$*\"; fi\n"
	kit.Must(t, os.WriteFile(filepath.Join(dir, "kubeadm"), []byte(script), 0o700))
	t.Setenv("PATH", dir)

	command, err := new(Plan).JoinCommand(t.Context())
	kit.Must(t, err)
	if want := "token create --print-join-command --certificate-key " + key; command != want {
		t.Errorf("got %q, want %q", command, want)
	}
}
