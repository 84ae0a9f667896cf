package remedy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func describeActions(r *Remedy) string {
	var all []string
	for _, a := range r.Actions {
		all = append(all, strings.TrimSpace(a.Node+" "+a.Name+" "+a.Arg))
	}
	return strings.Join(all, ", ")
}

func TestActions(t *testing.T) {
	t.Parallel()
	const twoStopped = "cp1 leaderless, cp2 cp3 stopped, cp2 cp3 no kubelet, no API"
	for _, c := range []struct{ situation, exclude, destroyed, want string }{
		{situation: twoStopped, want: "cp2 start kubelet, cp3 start kubelet"},
		{situation: twoStopped, exclude: "cp2", want: "cp3 start kubelet"},
		{situation: twoStopped, destroyed: "cp2", want: "cp3 start kubelet"},
		{situation: "cp1 leaderless, cp2 with a masked kubelet, cp3 stopped, cp3 no kubelet, no API", want: "cp3 start kubelet"},
		{situation: "cp2 no kubelet, cp3 off", want: "cp2 start kubelet"},
		{situation: "cp3 stopped, cp3 no kubelet, cp3 with two manifests", want: "cp3 move stray etcd.yaml.bak, cp3 start kubelet"},
		{situation: "cp2 beside a leftover process", want: "cp2 end leftover"},
		{situation: "cp1 cp2 beside a leftover process, cp3 off, no API", want: "cp1 end leftover, cp2 end leftover"}, // neither serves
		{situation: "cp1 leaderless, cp2 beside a leftover process, cp3 off, no API", want: "cp2 end leftover"},
		{situation: "cp2 beside a leftover process without a log", want: "cp2 end leftover"},
		{situation: "cp3 half joined"},
		{situation: "cp3 half joined", destroyed: "cp3", want: "cp3 remove a3"},
		{situation: "cp2 empty, cp2 with a certificate for another address", want: "cp2 create certificate etcd-peer"},
		{situation: "cp1 leaderless, cp2 cp3 empty, cp2 with a certificate for another address, no API", want: "cp2 create certificate etcd-peer"},
		{situation: "cp1 leaderless, cp2 empty, cp2 with a certificate for another address, cp3 off, no API"}, // cp3 may have more writes
		{situation: "cp3 with a masked kubelet"},
		{situation: "cp1 stopped, cp1 no kubelet, cp2 cp3 off, no API"}, // no quorum would come back
		{situation: "cp3 empty, cp3 with a stopped runtime and kubelet", want: "cp3 start runtime without kubelet"},
		{situation: "cp1 restored, cp2 with a stopped runtime and kubelet"}, // the data is from before the restore
		{situation: "cp3 off"},
		{situation: "cp3 off", exclude: "cp3"},
		{situation: "cp3 off", destroyed: "cp3", want: "cp3 remove a3"},
		{situation: "cp3 off", exclude: "cp3", destroyed: "cp3", want: "cp3 remove a3"},
		{situation: "cp3 behind a firewall", destroyed: "cp3", want: "cp3 remove a3"}, // a node refuses if its peer URL answers
		{situation: "cp3 reset"},
		{situation: "cp3 reset", destroyed: "cp3", want: "cp3 remove a3"},
		{situation: "cp3 never started", destroyed: "10.0.0.3", want: "10.0.0.3 remove a3"},
		{situation: "all well", destroyed: "cp3"},
		{situation: "cp3 not asked", destroyed: "cp3"}, // Kubernetes reports it as ready
		{situation: "cp1 leaderless, cp2 cp3 off, no API", destroyed: "cp3"},
	} {
		choice := topology.Choice{Exclude: strings.Fields(c.exclude), Destroyed: strings.Fields(c.destroyed)}
		plane, err := topology.New(topologytest.Situation(t, 3, c.situation), choice)
		kit.Must(t, err)

		r := Choose(plane, false)
		if got := describeActions(r); got != c.want {
			t.Errorf("%+v: got %q, for %s", c, got, plane.Verdict.Message)
		}

		if again := describeActions(Choose(plane, false, stepsOf(r.Actions)...)); again != "" {
			t.Errorf("%+v: %q is repeated", c, again)
		}
	}
}

// A node only disarms the alarms of removed members, so recover must not offer that for the alarm of a current one.
func TestDisarm(t *testing.T) {
	t.Parallel()
	if r := choose(t, topologytest.Situation(t, 1, "cp1 differs")); r.Kind != Manual {
		t.Errorf("for the only member: got %s: %s", r.Kind, describeActions(r))
	}
	if r := choose(t, topologytest.Situation(t, 3, "cp3 differs, cp3 deleted")); len(r.Actions) != 1 || !decision.Is[decision.Disarm](r.Actions[0].step) {
		t.Errorf("for a removed member: got %s: %s", r.Kind, describeActions(r))
	}
}

// After its actions, recover only keeps watching while a program may still come up.
func TestAtRest(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]bool{
		"cp3 off":                                 true,
		"cp3 with a masked kubelet":               true,
		"cp3 with a crashing kubelet":             true,
		"cp3 panics":                              true,
		"cp3 with a kubelet that has failed once": false,
		"cp1 leaderless, cp2 cp3 off, no API":     false,
	} {
		if got := choose(t, topologytest.Situation(t, 3, situation)).Plane.AtRest(); got != want {
			t.Errorf("%s: got %t", situation, got)
		}
	}
}

// No step starts the kubelet of a node that would begin an empty cluster. The restore does, when etcd is disabled.
func TestRestoreStartsKubelet(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]string{
		"cp1 empty, cp1 no kubelet, no API":   "restore [cp1] [restart]",
		"cp1 empty, no API":                   "restore [] []",
		"cp1 stopped, cp1 no kubelet, no API": "act [] []",
	} {
		r := choose(t, topologytest.Situation(t, 1, situation))
		names, risks := r.Kubelets()
		if got := fmt.Sprintf("%s %v %v", r.Kind, names, risks); got != want {
			t.Errorf("%s: got %q, want %q", situation, got, want)
		}
	}
}

// The action of a recover that was killed continues on its node.
func TestWaitsForEarlierAction(t *testing.T) {
	t.Parallel()
	in := topologytest.Situation(t, 3, "cp2 no kubelet")
	in.Answers[1].Report.Busy = true
	if r := choose(t, in); r.Kind != Wait || len(r.Actions) > 0 {
		t.Errorf("got %s: %s", r.Kind, describeActions(r))
	}
}

func TestNoActionDuringRun(t *testing.T) {
	t.Parallel()
	in := topologytest.Situation(t, 3, "cp2 no kubelet")
	in.Answers[0].Runs = []topology.Run{{Name: "b", State: "damaged", Error: "unreadable"}}
	if got := describeActions(choose(t, in)); got != "" {
		t.Error(got)
	}
}

// recover asks about a member that --ssh does not name only if its peer URL does not answer.
func TestUnaskedMember(t *testing.T) {
	t.Parallel()
	in := topologytest.Situation(t, 2, "cp1 leaderless, cp2 not asked, no API")
	if without, mayBeGone := withoutUnasked(choose(t, in).Plane); mayBeGone {
		t.Errorf("its peer URL may answer: %+v", without)
	}

	in.Answers[0].Report.Failure = &symptom.Failure{UnreachedPeers: []symptom.Link{{URL: "https://10.0.0.2:2380", Error: "no route to host"}}}
	plane := choose(t, in).Plane
	without, mayBeGone := withoutUnasked(plane)
	if !mayBeGone {
		t.Fatal(plane.Verdict.Message)
	}
	if open, _ := openNodes(plane, without); len(open) != 1 || open[0].Name != "cp2" {
		t.Errorf("the questions are about %v", open)
	}

	then, err := topology.New(in, topology.Choice{Exclude: without.Exclude, Destroyed: without.Destroyed})
	if kit.Must(t, err); Choose(then, false).Kind != Restore {
		t.Errorf("without %v: %s", without.Exclude, then.Verdict.Message)
	}
}

// A node that was reset needs no answer, unless the old cluster could continue with it.
func TestOpenNodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		size            int
		situation, want string
	}{
		{2, "cp1 leaderless, cp2 reset, no API", ""},
		{2, "cp1 leaderless, cp2 reinstalled, no API", ""},
		{2, "cp1 leaderless, cp2 off, no API", "cp2"},
		{3, "cp1 leaderless, cp2 cp3 reinstalled, no API", "cp2 cp3"},
	} {
		plane := choose(t, topologytest.Situation(t, c.size, c.situation)).Plane
		without, _ := RestoreWithout(plane)
		open, _ := openNodes(plane, without)
		var names []string
		for _, n := range open {
			names = append(names, n.Name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.situation, got, c.want)
		}
	}
}
