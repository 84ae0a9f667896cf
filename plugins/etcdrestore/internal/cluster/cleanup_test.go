package cluster

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
)

// TestCleanupWords checks that each removed file has its own line, which is not wrapped.
func TestCleanupWords(t *testing.T) {
	t.Parallel()
	upload := "/var/lib/etcd-restore/uploads/" + strings.Repeat("0f", 32) + ".db"
	got := cleanupReport{Cleanup: fleet.Cleanup{
		HelperPods: []helperpod.Swept{{Name: "etcd-restore-x7k2p", Node: "cp1"}},
		Nodes: []fleet.NodeCleanup{
			{Node: "cp1", Jobs: []string{"restore-20261126t120000z-4f2a"}, Files: []string{upload, "/var/lib/etcd-restore"}},
			{Node: "cp2"},
			{Node: "cp3", Error: "no connection\x1b[2J to the node"},
		},
	}}.Words()
	want := `removed helper pods:
  etcd-restore-x7k2p on cp1
cp1: removed the static pods of
  restore-20261126t120000z-4f2a
cp1: removed
  ` + upload + `
  /var/lib/etcd-restore
cp2: nothing left behind
cp3: no connection[2J to the node
`
	if got != want {
		t.Errorf("it says\n%s\nwant\n%s", got, want)
	}
}

// TestCleanupChecksFirst checks that neither helper pods nor files are removed if any node is in use, or if no node can
// confirm the opposite.
func TestCleanupChecksFirst(t *testing.T) {
	t.Parallel()
	busy := &transport.ExitError{Node: "cp2", Code: int(exitcode.Refused), Message: "in use"}
	for name, tc := range map[string]struct {
		answers []error
		swept   int32 // number of nodes
		pods    bool
	}{
		"unused":            {[]error{nil, nil}, 2, true},
		"one is in use":     {[]error{nil, busy}, 0, false},
		"one has no answer": {[]error{nil, transport.ErrConnection}, 1, true},
		"none answers":      {[]error{transport.ErrConnection}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var swept atomic.Int32
			nodes := &fleet.Nodes{}
			for _, answer := range tc.answers {
				nodes.All = append(nodes.All, &fleettest.Node{Host: "cp", Answer: func(args []string) (any, error) {
					if answer == nil && args[1] == "sweep" {
						swept.Add(1)
					}
					return struct{}{}, answer
				}})
			}
			pods := false
			cleaned, err := nodes.Clean(t.Context(), func() ([]helperpod.Swept, error) {
				pods = true
				return nil, nil
			})
			report := cleanupReport{Cleanup: cleaned}
			failed := slices.ContainsFunc(tc.answers, func(err error) bool { return err != nil })
			if pods != tc.pods || swept.Load() != tc.swept || (err != nil) != failed || tc.swept == 0 && strings.Contains(report.Words(), "nothing left") {
				t.Errorf("pods removed: %t, nodes swept: %d, %v\n%s", pods, swept.Load(), err, report.Words())
			}
		})
	}
}
