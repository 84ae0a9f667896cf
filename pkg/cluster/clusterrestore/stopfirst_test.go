package clusterrestore_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// downRun is a restore of a cluster without a quorum.
type downRun struct {
	plan    *clusterrestore.Plan
	nodes   clusterrestore.Nodes
	options clusterrestore.Options
	world   *world
}

func (r *downRun) changeReport(change func(*topology.Report)) {
	report := r.plan.Request.Nodes["cp1"]
	change(&report)
	r.plan.Request.Nodes["cp1"] = report
}

// The control plane only stops before all nodes have the data if that takes nothing from anybody. If staging fails, the error
// says which of the two has happened.
func TestStopFirst(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		set  func(*downRun)
		want error
	}{
		"the cluster is down": {func(*downRun) {}, workflow.ErrRolledBack},
		"it has a quorum":     {func(r *downRun) { r.plan.Urgent = false }, clusterrestore.ErrNothingStopped},
		"a hook":              {func(r *downRun) { r.options.Hooks = hookFunc(func(string) {}) }, clusterrestore.ErrNothingStopped},
		"a helper pod":        {func(r *downRun) { r.nodes["cp3"] = throughServer{r.world.node("cp3")} }, clusterrestore.ErrNothingStopped},
		"a member serves": {func(r *downRun) {
			r.changeReport(func(report *topology.Report) { report.Health.Serves = true })
		}, clusterrestore.ErrNothingStopped},
		"an etcd runs on deleted files": {func(r *downRun) {
			r.changeReport(func(report *topology.Report) { report.Data.InUse, report.Data.Missing = true, true })
		}, clusterrestore.ErrNothingStopped},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan := testPlan(t)
			plan.Urgent = true
			plan.Request.Nodes = reports()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld("cp1", "cp2", "cp3")
				w.node("cp2").fail["stage/data"] = "disk full"
				run := &downRun{plan, w.byName(), testOptions(&progress{}), w}
				tc.set(run)

				_, err := runPlan(t.Context(), plan, run.nodes, run.options)
				if !errors.Is(err, tc.want) || w.outcomes() != allBack {
					t.Errorf("nodes are %s: %v; want %v", w.outcomes(), err, tc.want)
				}
				w.settle(t)
			})
		})
	}
}

// A cluster that is down stops while the nodes pass the snapshot on, but not while it crosses the workstation's link.
func TestStopWhileCopying(t *testing.T) {
	t.Parallel()
	errFull := &transport.ExitError{Node: "cp2", Code: 1, Message: "no space left"}
	for name, tc := range map[string]struct {
		down     bool
		first    bool // cp1 has the snapshot, so that the copy to cp2 does not cross the workstation's link
		want     error
		outcomes string
	}{
		"the cluster is down":          {true, true, workflow.ErrRolledBack, allBack},
		"it has a quorum":              {false, true, clusterrestore.ErrNothingStopped, newWorld("cp1", "cp2", "cp3").outcomes()},
		"no node has the snapshot yet": {true, false, clusterrestore.ErrNothingStopped, newWorld("cp1", "cp2", "cp3").outcomes()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan := testPlan(t)
			plan.Urgent = tc.down
			plan.Request.Nodes = reports()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld("cp1", "cp2", "cp3")
				for _, n := range w.nodes {
					if n.name == "cp2" || !tc.first {
						n.receive = failAfterInspection(errFull)
					}
				}

				_, err := runPlan(t.Context(), plan, w.byName(), testOptions(&progress{}))
				if !errors.Is(err, tc.want) || !errors.Is(err, errFull) || w.outcomes() != tc.outcomes {
					t.Errorf("nodes are %s: %v; want %v", w.outcomes(), err, tc.want)
				}
				w.settle(t)
			})
		})
	}
}

// failAfterInspection returns the answers of a node that lacks the snapshot, and whose transfers fail after a minute.
func failAfterInspection(err error) func() (transport.Arrived, error) {
	inspected := false
	return func() (transport.Arrived, error) {
		if !inspected {
			inspected = true
			return transport.Arrived{}, nil
		}
		time.Sleep(time.Minute)
		return transport.Arrived{}, err
	}
}
