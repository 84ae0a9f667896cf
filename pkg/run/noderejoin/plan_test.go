package noderejoin

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// A rejoin only restarts a controller that does not run, or that may have read other data than the cluster's.
func TestLeaveControllers(t *testing.T) {
	t.Parallel()
	const scheduler = nodesetup.SchedulerComponent
	for name, tc := range map[string]struct {
		set      func(*node.Facts, *Plan)
		restarts bool
	}{
		"no data":                 {func(*node.Facts, *Plan) {}, false},
		"data of the cluster":     {func(f *node.Facts, _ *Plan) { f.Data.Source.ClusterID = 0xc1 }, false},
		"data of another cluster": {func(f *node.Facts, _ *Plan) { f.Data.Source.ClusterID = 0xc2 }, true},
		"etcd serves":             {func(f *node.Facts, _ *Plan) { f.Live.Status.Leader = 1 }, true},
		"the scheduler crashes":   {func(f *node.Facts, _ *Plan) { f.Runtime.Pods[0].Containers[0].State = cri.Exited }, true},
		"the kubelet is stopped":  {func(_ *node.Facts, p *Plan) { p.Node.Stopped.Kubelet = true }, true},
	} {
		facts := &node.Facts{Hostname: "cp1"}
		facts.Runtime.Pods = []cri.Pod{{Name: scheduler + "-cp1", Containers: []cri.Container{{Name: scheduler, State: cri.Running}}}}
		plan := &Plan{ClusterID: "c1"}
		for _, component := range []string{nodesetup.APIServerComponent, scheduler} {
			plan.Node.Manifests = append(plan.Node.Manifests, noderun.Manifest{Component: component, File: component + ".yaml"})
		}
		tc.set(facts, plan)

		plan.leaveControllers(facts)
		if plan.Node.Runs(scheduler) != tc.restarts || !plan.Node.Runs(nodesetup.APIServerComponent) {
			t.Errorf("%s: the plan restarts %v", name, plan.Node.Manifests)
		}
	}
}
