package archivers

import (
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// TestTrust checks that an archiver on a new machine gets time until another archiver confirms that the
// archive belongs to the restored cluster.
func TestTrust(t *testing.T) {
	t.Parallel()
	var trust trust
	now := time.Now()
	for i, step := range []struct {
		after time.Duration
		says  string
		over  bool
	}{
		{0, "standing by: this is the archive of another cluster", false},
		{vouching, "standing by: this is the archive of another cluster", false},
		{time.Second, "taking a snapshot", false}, // another archiver has confirmed it
		{time.Second, "standing by: this is the archive of another cluster", false},
		{vouching + time.Second, reason.Label(reason.OtherCluster, "reworded"), true},
	} {
		now = now.Add(step.after)
		if over := trust.over(reason.Stored(reason.CutLabel(step.says)), now); over != step.over {
			t.Errorf("%d: %t", i, over)
		}
	}
}
