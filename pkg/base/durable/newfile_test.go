package durable_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestMissingDirectory checks that the hint names all that is needed for a valid path.
func TestMissingDirectory(t *testing.T) {
	t.Parallel()
	for name, suffix := range map[string]string{"with a file name": "/snapshot.db", "without a file name": "/"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "backups")
			path, valid := dir+suffix, filepath.Join(dir, "snapshot.db")
			err := durable.CheckTarget(path, false)
			advice := hint.Of(err)
			if !errors.Is(err, durable.ErrTarget) || !strings.Contains(advice, "mkdir -p "+dir) {
				t.Fatalf("got %v, with the hint %q", err, advice)
			}
			if path != valid && !strings.Contains(advice, valid) {
				t.Errorf("the hint %q does not suggest %s", advice, valid)
			}
			kit.Must(t, os.Mkdir(dir, 0o700))
			kit.Must(t, durable.CheckTarget(valid, false))
		})
	}
}
