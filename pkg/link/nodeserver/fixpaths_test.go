package nodeserver

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// TestFixPathsInterrupted checks that the error names the manifest if it has changed, and only then.
func TestFixPathsInterrupted(t *testing.T) {
	t.Parallel()
	n := nodetest.New(t)
	n.WriteEtcd(t, nodetest.EtcdFlags{Name: "cp1"})
	folder, err := staticpod.Read(n.ManifestFolder())
	kit.Must(t, err)
	file, err := folder.Component("etcd")
	kit.Must(t, err)
	for _, barriers := range []bool{false, true} {
		if err := withChanges(context.Canceled, file, barriers); errors.Is(err, nodeapi.ErrPartlyDone) != barriers {
			t.Errorf("barriers %t: %v", barriers, err)
		}
	}
	kit.Must(t, os.WriteFile(file.Path, []byte("changed"), 0o600))
	err = withChanges(context.Canceled, file, false)
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), file.Path+" was changed") {
		t.Errorf("got %v", err)
	}
}
