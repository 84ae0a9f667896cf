package noderestore

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// An unreadable journal does not show that a restore has replaced no manifests.
func TestReplacedByUnreadableRun(t *testing.T) {
	t.Parallel()
	const run = "20260101T000000Z-aaaaaa"
	r := replacer{runs: t.TempDir()}
	if all, err := r.replacedBy(downgrade.Node{}, run); all != nil || err != nil {
		t.Errorf("without a run: %v, %v", all, err)
	}

	kit.Must(t, os.Mkdir(filepath.Join(r.runs, run), 0o700))
	for _, id := range []string{run, "20260101T000000Z-4f2a"} {
		if _, err := r.replacedBy(downgrade.Node{}, id); err == nil || !strings.Contains(err.Error(), "it is not known which manifests") {
			t.Errorf("%s: %v", id, err)
		}
	}
}
