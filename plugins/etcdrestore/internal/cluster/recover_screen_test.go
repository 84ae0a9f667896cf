package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// The screen must not suggest that a member which was only added may have data.
func TestScreenNamesUnstartedMember(t *testing.T) {
	t.Parallel()
	plane, err := topology.New(topologytest.Situation(t, 2, "cp1 leaderless, cp2 never started, no API"), topology.Choice{})
	kit.Must(t, err)
	if got := brokenMembers(plane); !strings.Contains(got, "was added, and never started") {
		t.Error(got)
	}
}

// An etcd with a wrong path serves an empty cluster. The screen has to name both directories.
func TestScreenNamesWrongDirectory(t *testing.T) {
	t.Parallel()
	plane, err := topology.New(topologytest.Situation(t, 1, "cp1 anew, cp1 moved away, no API"), topology.Choice{})
	kit.Must(t, err)
	if got := brokenMembers(plane); !strings.HasPrefix(got, "etcd on cp1 serves an empty cluster from /var/lib/etcd.") {
		t.Error(got)
	}
	for source, want := range map[string]int{"cp1:/var/lib/etcd.old": 1, "backup.db": 0} {
		if got := staleSource(plane, &remedy.Source{Name: source}); len(got) != want {
			t.Errorf("%s: %q", source, got)
		}
	}
}

// A member that has started without its data has another cluster ID, but not the data of another cluster.
func TestScreenNamesKeylessMember(t *testing.T) {
	t.Parallel()
	input := topologytest.Situation(t, 3, "all well")
	r := input.Answers[2].Report
	r.Data.ClusterID, r.Data.Revision, r.Health.Revision = "c2", 1, 1
	plane, err := topology.New(input, topology.Choice{})
	kit.Must(t, err)
	if got := brokenMembers(plane); !strings.HasPrefix(got, "etcd on cp3 has no keys") {
		t.Error(got)
	}
}
