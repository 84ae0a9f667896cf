package node

import (
	"bytes"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
)

// TestLongPlan checks that a plan on standard input is read up to the limit, and no further.
func TestLongPlan(t *testing.T) {
	t.Parallel()
	for _, size := range []int{maxPlan, maxPlan + 1} {
		o := &NodePlanOptions{NodeOptions: &NodeOptions{Options: &cli.Options{}}, Source: cli.Stdin}
		o.Streams.In = bytes.NewReader(make([]byte, size))
		if text, err := o.text(t.Context()); err != nil || len(text) != maxPlan {
			t.Errorf("read %d of %d bytes: %v", len(text), size, err)
		}
	}
}
