package cli

import (
	"slices"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

func TestPause(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		nodes              int
		soon, waited, want time.Duration
	}{
		{3, time.Minute, 0, 500 * time.Millisecond},
		{5000, time.Minute, 0, 2 * time.Second},
		{5000, time.Minute, time.Minute, 10 * time.Second},
		{5000, 0, 0, 10 * time.Second},
	} {
		var report proof.Report
		report.Nodes = slices.Grow(report.Nodes, tc.nodes)[:tc.nodes]
		o := WaitOptions{Soon: tc.soon}
		if got := o.pause(&report, tc.waited); got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
