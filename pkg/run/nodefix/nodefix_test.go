package nodefix

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// A container that the kubelet keeps starting was not stopped on purpose.
func TestCrashLoopIsNotStopped(t *testing.T) {
	t.Parallel()
	server := topology.Component{Name: "kube-apiserver", Container: &topology.Container{State: "exited", Restarts: 3}}
	for kubeletRuns, want := range map[bool]string{true: looping, false: stopped} {
		n := &Node{Report: new(topology.Report)}
		n.Report.Manifests.Components = []topology.Component{server}
		n.Report.Kubelet.Running = kubeletRuns
		if got, _ := n.stateOf(server.Name); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestKubeletStartsNoEmptyEvents(t *testing.T) {
	t.Parallel()
	report := topologytest.Situation(t, 3, "cp3 stopped, cp3 no kubelet").Answers[2].Report
	report.Events = &topology.Events{Component: topology.Component{Name: node.EventsComponent}}
	n := &Node{Facts: &node.Facts{Runs: node.Runs{Path: t.TempDir()}}, Report: report}

	got := n.Preview(t.Context(), Task{Action: decision.Action{Kind: decision.StartKubelet}})
	if !strings.Contains(got.Error, "etcd for events without its data") {
		t.Errorf("got %+v", got)
	}

	report.Events.HasData = true
	if err := report.CheckEventsStart(); err != nil {
		t.Error(err)
	}
}

// A distribution has its own kubelet, certificates and members, so no action may touch its nodes.
func TestNoActionOnDistributions(t *testing.T) {
	t.Parallel()
	report := topologytest.Situation(t, 3, "cp3 stopped, cp3 no kubelet").Answers[2].Report
	report.Layout = &layout.Layout{Name: "RKE2"}
	for kind := range table() {
		if err := Check(report, decision.Action{Kind: kind}); err == nil || !strings.Contains(err.Error(), "RKE2 manages") {
			t.Errorf("%s: %v", kind, err)
		}
	}
}
