package topology_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestFilesGone checks that a serving etcd is not healthy without its files, and that files which were not seen are not gone.
func TestFilesGone(t *testing.T) {
	t.Parallel()
	const path = "/var/lib/etcd"
	for name, tc := range map[string]struct {
		data topology.Data
		gone bool
	}{
		"in place":    {topology.Data{Path: path, InUse: true}, false},
		"deleted":     {topology.Data{Path: path, Missing: true}, true},
		"WAL deleted": {topology.Data{Path: path, InUse: true, NoLog: true}, true},
		"replaced":    {topology.Data{Path: path}, true},
		"unreadable":  {topology.Data{Path: path, Unread: true}, false},
		"assumed":     {topology.Data{Path: path, Missing: true, Assumed: true}, false},
	} {
		for _, size := range []int{1, 3} {
			input := topologytest.Situation(t, size, "all well")
			r := reportOf(input, 0)
			tc.data.MemberID = r.Data.MemberID
			tc.data.ClusterID = r.Data.ClusterID
			tc.data.Free = r.Data.Free
			r.Data = tc.data
			for _, a := range []verdict{judged(r), verdictOf(newPlane(t, input, topology.Choice{}))} {
				if strings.Contains(a.Message, "files that are not in "+path) != tc.gone {
					t.Errorf("%s on one of %d: %s", name, size, a.Message)
				}
				onlySaves := slices.Equal(words(a.Steps), []string{"save"})
				if tc.gone && (a.State != topology.StateDegraded || !onlySaves) {
					t.Errorf("%s on one of %d: %s, with the steps %v", name, size, a.State, a.Steps)
				}
			}
		}
	}
}

// TestOtherDataIsNamed checks that no advice leads to a backup without naming the data that the node has found elsewhere.
func TestOtherDataIsNamed(t *testing.T) {
	t.Parallel()
	const path = "/var/lib/etcd.old"
	found := []topology.Found{{Path: path, Revision: 48211}}
	for name, data := range map[string]topology.Data{
		"deleted":     {Missing: true},
		"unreadable":  {DatabaseError: "invalid database"},
		"WAL deleted": {DatabaseError: "no WAL", NoLog: true, ConsistentIndex: 900, Revision: 800},
		"destroyed":   {DatabaseError: "invalid database", Remains: &topology.Remains{NoKeys: true}},
	} {
		alone := *reportOf(topologytest.Situation(t, 1, "cp1 stopped"), 0)
		data.Path = alone.Data.Path
		data.Free = alone.Data.Free
		alone.Data = data
		if a := judged(&alone); !decision.Is[decision.Plan](a.Steps[0]) {
			t.Errorf("%s, without other data: %s %v", name, a.Message, a.Steps)
		}
		moved := alone
		moved.Data.Others = found
		copied := alone
		copied.BackupData = found
		for _, a := range []verdict{judged(&moved), judged(&copied)} {
			if !strings.Contains(a.Message, path) || decision.Is[decision.Plan](a.Steps[0]) {
				t.Errorf("%s: %s %v", name, a.Message, a.Steps)
			}
		}
	}
}

func TestOnlyNodeIsNotExcluded(t *testing.T) {
	t.Parallel()
	for _, fate := range topologytest.Fates() {
		c := newPlane(t, topologytest.Situation(t, 1, "cp1 "+fate), topology.Choice{})
		if text := fmt.Sprint(c.Verdict.Message, c.Findings); len(c.Nodes) == 1 && strings.Contains(text, "--exclude-node") {
			t.Errorf("%s: %s", fate, text)
		}
	}
}

func TestMissingPodIsNamedOnce(t *testing.T) {
	t.Parallel()
	input := three()
	cause := errors.New("cp2: helper pod does not start within 30s")
	input.Answers[1] = topology.Answer{Host: "cp2", Err: fmt.Errorf("%w: %w", topology.ErrNoPod, cause)}
	const want = "cp2 could not be asked: helper pod does not start within 30s"
	if got := newPlane(t, input, topology.Choice{}).Findings[0].Message; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
