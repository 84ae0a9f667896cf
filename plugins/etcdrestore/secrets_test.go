package etcdrestore

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/secret/secrettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestSecrets puts a secret into every flag and variable, and makes every command fail with it. No
// output may contain it. The commands for nodes only get input from a workstation.
//
// It is not parallel, because it changes the environment and the directory.
func TestSecrets(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("HOME", dir)
	t.Setenv("AWS_ENDPOINT_URL_S3", "no URL") // no server is asked
	kit.Must(t, os.WriteFile("empty.db", nil, 0o600))
	root := NewRoot(cli.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard})
	want := "archive-key cacert cert certificate-authority client-certificate client-key encryption-provider-config key kubeconfig sse-c-key token"
	if got := strings.Join(secrettest.Decided(root), " "); got != want {
		t.Errorf("flags that may hold a secret: %s, want %s: see markSecrets", got, want)
	}
	secrettest.Demand(t, root, "ETCDCTL_", func(cmd *cobra.Command) []string {
		server := []string{"--server", "https://127.0.0.1:1"}
		switch cmd.Name() {
		case "kubectl-etcd_restore":
			return server
		case "status", "check", "cleanup":
			if cmd.Parent() == root {
				return server
			}
		case "ls", "plan", "check-encryption":
			if cmd.Parent() == root {
				return []string{filepath.Join(dir, "empty.db")}
			}
		case "diff":
			return []string{"empty.db", "--endpoints", "127.0.0.1:1"}
		case "log":
			return []string{"s3://backups/prod"}
		}
		return nil
	}, func(args ...string) string {
		var out bytes.Buffer
		Run(t.Context(), cli.Streams{In: strings.NewReader(""), Out: &out, ErrOut: &out}, args)
		return out.String()
	})
}
