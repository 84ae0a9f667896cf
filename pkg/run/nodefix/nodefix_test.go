package nodefix

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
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
	report.Events = &topology.Events{Component: topology.Component{Name: nodesetup.EventsComponent}}
	n := &Node{Facts: &node.Facts{Runs: node.Runs{Path: t.TempDir()}}, Report: report}

	got := n.Preview(t.Context(), Task{Do: decision.StartKubelet{}})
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
	for _, a := range allActions() {
		if err := report.CheckFix(a); err == nil || !strings.Contains(err.Error(), "RKE2 manages") {
			t.Errorf("%T: %v", a, err)
		}
	}
}

// The files below the mount point of a disk are an older copy, however the disk is configured.
func TestNoStartWithoutDisk(t *testing.T) {
	t.Parallel()
	starts := []decision.Action{
		decision.RenewCertificates{},
		decision.CreateCertificate{Name: "etcd-server"},
		decision.SetFlag{Component: "etcd", Name: "force-new-cluster"},
		decision.Restart{Component: "etcd"},
		decision.PullImage{Component: "etcd"},
		decision.RestoreManifest{Component: "etcd"},
		decision.RevertManifest{Component: "etcd"},
	}
	report := topologytest.Situation(t, 1, "cp1 stopped, cp1 no kubelet").Answers[0].Report
	for _, a := range allActions() {
		if report.MayStartEtcd(a) {
			starts = append(starts, a)
		}
	}

	for name, disks := range map[string][]topology.Unmounted{
		"mounted": nil,
		"nofail":  {{Path: "/var/lib/etcd", From: "/etc/fstab", Command: "mount /var/lib/etcd"}},
		"noauto":  {{Path: "/var/lib/etcd", From: "/etc/fstab", Command: "mount /var/lib/etcd", Manual: true}},
		"unknown": {{Path: "/var/lib/etcd", From: "zfs", Unknown: "it does not answer"}},
	} {
		report.Unmounted = disks
		for _, a := range starts {
			if err := report.CheckFix(a); (err != nil) != (disks != nil) {
				t.Errorf("%s: %T: %v", name, a, err)
			}
		}
	}

	serving := topologytest.Situation(t, 1, "cp1 with a noauto disk").Answers[0].Report
	if serving.CheckFix(decision.Restart{Component: "etcd"}) == nil {
		t.Error("etcd is restarted on the files below the mount point")
	}
}

// A task arrives on the node with the type and the arguments of its action.
func TestTaskTravels(t *testing.T) {
	t.Parallel()
	for _, a := range append(allActions(), decision.SetFlag{Component: "etcd", Name: "a", Value: "b"}, Preflight{Ignore: []string{"all"}}) {
		sent := Task{Do: a, Digest: "1", AcceptsLoss: true, Circumstances: Circumstances{MustBeDown: true}}
		text, err := json.Marshal(sent)
		var received Task
		kit.Must(t, err, json.Unmarshal(text, &received))
		if !reflect.DeepEqual(received, sent) {
			t.Errorf("sent %#v, and received %#v", sent, received)
		}
	}

	text, err := json.Marshal(Task{Do: decision.Shell{Command: "reboot"}})
	kit.Must(t, err)
	checkRefusal(t, "a command", json.Unmarshal(text, new(Task)), "not an action")
}

func TestRisksFollowFromEffect(t *testing.T) {
	t.Parallel()
	restarts := Effect{Programs: []Program{{Name: "etcd", State: running}}}
	for name, tc := range map[string]struct {
		effect Effect
		want   []Risk
	}{
		"not known":  {Effect{}, []Risk{Restart, Reconfigure}},
		"a program":  {restarts, []Risk{Restart}},
		"a file":     {changing(fstab), []Risk{Reconfigure}},
		"both":       {restarts.with(fstab), []Risk{Restart, Reconfigure}},
		"older data": {Effect{Programs: restarts.Programs, Loses: "writes", Weakens: true}, []Risk{Restart, Loss, Safeguards}},
	} {
		if got := tc.effect.Consents(); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// allActions returns the zero value of each action that nodes carry out.
func allActions() (all []decision.Action) {
	for _, r := range table() {
		all = append(all, r.zero)
	}
	return all
}
