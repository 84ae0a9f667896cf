package noderestore

import (
	"fmt"
	"maps"
	"os"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The old data only excuses workers if it is the last state of a cluster that was running.
func TestNodesBefore(t *testing.T) {
	t.Parallel()
	node := func(name, ready string) fixture.Value {
		return fixture.Value{Key: "/registry/minions/" + name, Value: fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Node","metadata":{},"status":{"conditions":[{"type":"Ready","status":%q}]}}`, ready)}
	}
	lease := func(name, clock string) fixture.Value {
		return fixture.Value{Key: "/registry/leases/" + name, Value: fmt.Appendf(nil, `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{},"spec":{"renewTime":"2026-12-20T%sZ"}}`, clock)}
	}
	cluster := []fixture.Value{
		lease("kube-system/kube-controller-manager", "12:00:00"),
		node("running", "True"), lease("kube-node-lease/running", "11:59:00"),
		node("just-off", "True"), lease("kube-node-lease/just-off", "11:58:59"),
		node("clock-ahead", "True"), lease("kube-node-lease/clock-ahead", "15:00:00"),
		node("off", "Unknown"), node("unready", "False"),
		lease("kube-node-lease/only-node-deleted", "11:59:55"), lease("kube-node-lease/scaled-down", "10:00:00"),
		{Key: "/registry/minions/encrypted", Value: []byte("k8s:enc:aescbc:v1:key:0123456789abcdef")},
	}
	for name, tc := range map[string]struct {
		data   []fixture.Value
		change func(*Plan)
		want   contents.NodeStates
	}{
		"the last state": {cluster, func(*Plan) {}, contents.NodeStates{
			"running": contents.NodeExpected, "clock-ahead": contents.NodeExpected, "only-node-deleted": contents.NodeExpected, "encrypted": contents.NodeExpected,
			"just-off": contents.NodeOff, "off": contents.NodeOff, "unready": contents.NodeOff,
		}},
		"another member was ahead": {cluster, func(p *Plan) { p.Decision.Proof.Highest += 1_000_000 }, nil},
		"older than the snapshot":  {cluster, func(p *Plan) { p.Decision.Proof.Snapshot += 1_000_000 }, nil},
		"removed":                  {cluster, func(p *Plan) { p.Node.OldData += "-missing" }, nil},
		"no Nodes":                 {nil, func(*Plan) {}, nil},
		"no Node was ready":        {[]fixture.Value{node("off", "Unknown")}, func(*Plan) {}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, "kubeadm-1.37.yaml", "")
			kit.Must(t, os.Remove(w.snapshot), fixture.Write(w.snapshot, fixture.Options{Keys: 60, Bytes: 100_000, Also: tc.data}))
			w.oldData(t, single)
			plan := w.registering(t, w.plan(t, noderun.ModeManifest)).plan
			tc.change(plan)
			got, err := plan.NodesBefore(t.Context(), func(path string) string { return path })
			if !maps.Equal(got, tc.want) || (err == nil) != (tc.want != nil) {
				t.Errorf("%v, %v", got, err)
			}
		})
	}
}
