package archive

import (
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Without a kubeconfig, the commands that manage archivers name the alternative.
func TestArchiversWithoutKubeconfig(t *testing.T) {
	t.Parallel()
	empty := t.TempDir() + "/config"
	kit.Must(t, os.WriteFile(empty, nil, 0o600))
	o := &cli.ClusterOptions{Options: cli.NewOptions()}
	*o.KubeConfig = empty
	if _, err := archiversConfig(o); !strings.Contains(output.HintOf(err), "etcdctl-snapshot-x archive") {
		t.Errorf("%v, with the hint %q", err, output.HintOf(err))
	}
}

// The commands after archive install connect to the same cluster.
func TestInstalledKeepsFlags(t *testing.T) {
	t.Parallel()
	text := archiveInstalled{URL: "s3://backups/prod", program: "x", flags: " --context prod", encrypted: true}.Words()
	for _, want := range []string{"x archive keep-pki s3://backups/prod --context prod\n", "x archive status --context prod\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}
