package topology

import (
	"testing"
	"time"
)

// TestAges checks the verdicts that depend on how long ago something has happened.
func TestAges(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 18, 12, 0, 0, 0, time.UTC)
	report := func(etcd Component) *Report {
		r := &Report{Time: now, Certificates: []Certificate{{Name: "kubelet-client", File: "kubelet.conf"}}}
		etcd.Name = "etcd"
		r.Manifests.Components = []Component{etcd, {Name: "kube-apiserver", Changed: etcd.Changed}}
		return r
	}
	for name, tc := range map[string]struct {
		limit time.Duration
		holds func(then *time.Time) bool
	}{
		"kubeadm init is running": {initTime, func(then *time.Time) bool {
			return report(Component{Changed: then}).initializing()
		}},
		"a learner is joining": {joinTime, func(then *time.Time) bool {
			r := report(Component{Container: &Container{Started: then}})
			c := ControlPlane{Nodes: []Node{{Member: &Member{Learner: true}, Report: r}}}
			return len(c.abandonedLearners()) == 0
		}},
		"a majority lost its disks in one outage": {outage, func(then *time.Time) bool {
			var c ControlPlane
			for _, began := range []*time.Time{then, &now} {
				r := report(Component{})
				r.Data.Forgotten, r.Data.Began = true, began
				c.Nodes = append(c.Nodes, Node{Member: &Member{}, State: Serving, Report: r})
			}
			c.count()
			c.findForgotten()
			return len(c.Findings) > 0
		}},
	} {
		for age, want := range map[time.Duration]bool{tc.limit - time.Second: true, tc.limit + time.Second: false} {
			if got := tc.holds(new(now.Add(-age))); got != want {
				t.Errorf("%s, after %s: %t", name, age, got)
			}
		}
	}
}
