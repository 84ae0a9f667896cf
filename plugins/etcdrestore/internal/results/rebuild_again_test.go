package results

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestArchiveAgain checks that the archivers are not sent to a relative path, which they refuse.
func TestArchiveAgain(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{"s3://backups/prod": " s3://backups/prod", "/mnt/backups": " /mnt/backups", "etcd-backup": ""} {
		var p output.Page
		PrintArchiveAgain(&p, url, hint.Target{})
		if !strings.HasSuffix(p.String(), "archive install"+want+"\n") {
			t.Errorf("%s: %s", url, p.String())
		}
	}
}
