package proof

import (
	"errors"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/node"
)

// An unready API server is asked again unless the etcd of its node is known to be down.
func TestPatience(t *testing.T) {
	t.Parallel()
	silent := errors.New("no answer")
	for name, tc := range map[string]struct {
		err     error
		running bool
		want    time.Duration
	}{"etcd serves": {nil, true, unready}, "etcd is slow": {silent, true, unready}, "etcd is down": {silent, false, 0}} {
		var f node.Facts
		f.Live.Err, f.Data.Running = tc.err, tc.running
		if got := patienceFor(&f); got != tc.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}
