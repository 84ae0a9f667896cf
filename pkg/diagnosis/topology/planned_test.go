//go:build integration

package topology_test

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// plan gives the nodes to the checks of the real command plan, with the flags that status prints for step s of the
// verdict on advised. It returns the refusal, or nil.
func plan(t *testing.T, nodes topology.Input, advised *topology.ControlPlane, s decision.Step) error {
	t.Helper()
	excluded, destroyed := advised.ToLeaveOut()
	excluded, destroyed = slices.Concat(excluded, strings.Fields(s.On)), slices.Concat(destroyed, strings.Fields(s.On))
	c, err := topology.New(nodes, topology.Choice{Exclude: excluded, Destroyed: destroyed})
	if err != nil {
		return err
	}
	if err := c.Check(); err != nil {
		return err
	}
	request := clusterrestore.Request{Nodes: map[string]topology.Report{}, Split: c.Split()}
	p := clusterrestore.Plan{Nodes: map[string]noderun.Part{}, Decision: noderestore.Decision{
		InitialCluster: c.InitialCluster(), Token: "token", Revision: math.MaxInt64, Destroyed: destroyed,
	}}
	if request.Split != nil {
		p.Decision.OldClusters = request.Split.Clusters
	}
	for _, n := range c.Nodes {
		if n.Report == nil {
			continue
		}
		for _, m := range n.Report.Data.Members {
			p.Decision.Old = append(p.Decision.Old, noderestore.Voter{ID: m.ID, Name: m.Name})
		}
		if name := cmp.Or(n.Report.Etcd.Name, n.Name); n.Excluded {
			request.Others = append(request.Others, *n.Report)
		} else {
			request.Nodes[name], p.Nodes[name] = *n.Report, noderun.Part{}
		}
	}
	return p.CheckUnchanged(request)
}

// TestPlanAcceptsSeveralClusters checks that the command plan accepts the nodes that the diagnosis has proven to belong together.
func TestPlanAcceptsSeveralClusters(t *testing.T) {
	t.Parallel()
	for name, tc := range casesOfSeveralClusters(t) {
		if err := plan(t, tc.input, newPlane(t, tc.input, topology.Choice{}), decision.Step{}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
