package topology_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestUnitNamesOtherData checks an etcd that does not use the directory in its systemd unit. systemd
// uses the new directory only after a restart, so the data may still be in the directory of the unit.
func TestUnitNamesOtherData(t *testing.T) {
	t.Parallel()
	input := topologytest.Situation(t, 1, "cp1 anew")
	r := input.Answers[0].Report
	r.Etcd.Unit = "etcd.service"
	r.Data.Path, r.Data.InUse, r.Data.ConsistentIndex, r.Data.Revision = "/var/lib/etcd", false, 100, 4711
	v := verdictOf(newPlane(t, input, topology.Choice{}))
	if !slices.Equal(words(v.Steps), []string{"restart cp1 etcd"}) || !strings.Contains(v.Message, "its data in /var/lib/etcd, which has revision 4711") {
		t.Errorf("%s\n%+v", v.Message, v.Steps)
	}
}

// TestDamagedSaysWhy checks that the reason for unreadable data is reported, even if no container has
// logged it.
func TestDamagedSaysWhy(t *testing.T) {
	t.Parallel()
	input := topologytest.Situation(t, 1, "cp1 damaged")
	r := input.Answers[0].Report
	r.Etcd.Unit, r.Data.DatabaseError, r.Manifests.Components = "etcd.service", "invalid database", nil
	c := newPlane(t, input, topology.Choice{})
	if !slices.ContainsFunc(c.Findings, func(f topology.Finding) bool { return f.Message == "cp1: its data cannot be read: invalid database" }) {
		t.Errorf("%s: %+v", c.Nodes[0].State, c.Findings)
	}
}
