package node

import (
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// node status suggests a file that save accepts, also after the user has followed its last suggestion.
func TestSuggestedFileIsFree(t *testing.T) {
	facts := healthy(t)
	t.Chdir(t.TempDir())
	for _, name := range []string{"snapshot.db", "snapshot-2.db", "snapshot-3.db"} {
		if next := strings.Join(newNodeStatus(facts, cli.Plugin).Verdict.Next, "\n"); !strings.HasSuffix(next, " node save "+name) {
			t.Errorf("want %s in: %s", name, next)
		}
		kit.Must(t, os.WriteFile(name, nil, 0o600))
	}
}

// A node without etcd refuses node plan, so node save does not suggest it there.
func TestSavedWithoutEtcd(t *testing.T) {
	t.Parallel()
	for _, noEtcd := range []bool{false, true} {
		if text := (results.SavedReport{Saved: nodeapi.Saved{Path: "a.db"}, NoEtcd: noEtcd}).Words(); strings.Contains(text, "node plan") == noEtcd {
			t.Errorf("no etcd: %v\n%s", noEtcd, text)
		}
	}
}
