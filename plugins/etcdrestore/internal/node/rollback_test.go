package node

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestOldDataFirst checks that missing old data is found before the user is asked to give up an unfinished run.
func TestOldDataFirst(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	plan, err := os.ReadFile("../../../../test/compat/testdata/runs/20261220T081328Z-alynv4/plan.json")
	kit.Must(t, err)
	folder, err := journal.Open(filepath.Join(dir, "runs"), journal.Options{})
	kit.Must(t, err)
	run, err := folder.Create([]byte(strings.ReplaceAll(string(plan), "/var/lib/etcd", filepath.Join(dir, "etcd"))))
	kit.Must(t, err)
	kit.Must(t, run.Commit())
	run.Close()
	folder.Close()

	n := NewNodeOptions(cli.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard}, cli.NewOptions())
	n.StateDir = folder.Path
	cmd := NewCmdNodeRollback(n)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs([]string{run.Name, "--to-old-data"})
	if err := cmd.ExecuteContext(t.Context()); !errors.Is(err, datadir.ErrNotDataDir) && !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
}
