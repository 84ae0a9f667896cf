package remedy

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func on(node string, action decision.Action) decision.Step {
	return decision.Step{On: node, Do: action}
}

// refusal returns why the guards refuse an action on cp1, or nil.
func refusal(r *Remedy, action decision.Action) *decision.Refusal {
	return r.Plane.Guarded([]decision.Step{on("cp1", action)})[0].Refusal
}

// TestGuards proposes actions that any condition of the diagnosis could return, and checks how many of them recover takes.
func TestGuards(t *testing.T) {
	t.Parallel()
	type actions = []decision.Step
	kubelet := on("cp1", decision.StartKubelet{})

	for name, c := range map[string]struct {
		situation string
		proposed  actions
		want      int
	}{
		"one serving member at a time": {
			"cp1 cp2 without a manifest", actions{on("cp1", decision.RestoreManifest{Component: "etcd"}), on("cp2", decision.RestoreManifest{Component: "etcd"})}, 1,
		},
		"a kubelet would end etcd":           {"cp1 without a manifest, cp1 no kubelet", actions{kubelet}, 0},
		"unless its manifest is back":        {"cp1 without a manifest, cp1 no kubelet", actions{on("cp1", decision.RestoreManifest{Component: "etcd"}), kubelet}, 2},
		"a kubelet would choose a manifest":  {"cp1 stopped, cp1 no kubelet, cp1 with two manifests", actions{kubelet}, 0},
		"a kubelet may have other manifests": {"cp1 configured elsewhere, cp1 empty", actions{kubelet}, 0},
		"a start would remove the others":    {"cp1 stopped, cp1 no kubelet, cp1 forced", actions{kubelet}, 0},
		"a restart brings back no quorum":    {"cp1 stopped, cp2 cp3 off, no API", actions{on("cp1", decision.RestartKubelet{})}, 0},
		"an API server would serve old data": {"cp1 with its old manifest", actions{on("cp1", decision.RestoreManifest{Component: "kube-apiserver"})}, 0},
	} {
		r := &Remedy{Plane: choose(t, topologytest.Situation(t, 3, c.situation)).Plane}
		if r.take(r.Plane.Guarded(c.proposed), nil); len(r.Actions) != c.want {
			t.Errorf("%s: got %q", name, describeActions(r))
		}
	}
}

func TestOnlyMemberIsNotForced(t *testing.T) {
	t.Parallel()
	r := choose(t, topologytest.Situation(t, 1, "cp1 stopped, cp1 no kubelet, cp1 forced, no API"))
	if len(r.Actions) != 1 || !decision.Is[decision.SetFlag](r.Actions[0].step) || refusal(r, decision.StartKubelet{}) == nil {
		t.Errorf("got %q, for %s", describeActions(r), r.Plane.Verdict.Message)
	}
}

func TestStopKeepsLostFiles(t *testing.T) {
	t.Parallel()
	for _, inUse := range []bool{true, false} {
		in := topologytest.Situation(t, 3, "cp1 leaderless")
		in.Answers[0].Report.Data.InUse = inUse
		r := &Remedy{Plane: choose(t, in).Plane}
		if got := refusal(r, decision.StopEtcd{}) == nil; got != inUse {
			t.Errorf("etcd uses its files: %t, and is stopped: %t", inUse, got)
		}
	}
}

func TestSideActionKeepsQuorum(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]string{
		"cp1 with two manifests":          "cp1 move stray etcd.yaml.bak",
		"cp1 with two manifests, cp3 off": "",
	} {
		if got := describeActions(choose(t, topologytest.Situation(t, 3, situation))); got != want {
			t.Errorf("%s: got %q, want %q", situation, got, want)
		}
	}
}

// cp1 and cp2 have acknowledged a write that cp3 lacks. If cp3 starts first, cp1 elects it, and cp2 then drops that write.
func TestBlankVoterStopsFirst(t *testing.T) {
	t.Parallel()
	for behind, stops := range map[uint64]bool{0: false, 1: true} {
		in := topologytest.Situation(t, 3, "cp1 blank, cp2 cp3 stopped, cp2 cp3 no kubelet, no API")
		in.Answers[0].Report.Etcd.InitialCluster = "cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://10.0.0.3:2380"
		in.Answers[1].Report.Data.Log.LastIndex += behind
		r := choose(t, in)
		if got := describeActions(r); strings.HasPrefix(got, "cp1 stop etcd") != stops || !strings.HasSuffix(got, "cp3 start kubelet") {
			t.Errorf("cp3 lacks %d entries: got %q, for %s", behind, got, r.Plane.Verdict.Message)
		}
	}
}

// A member that is ahead of its leader has the only copy of some writes, so no repair may start it.
func TestNoRepairOfDivergentData(t *testing.T) {
	t.Parallel()
	in := topologytest.Situation(t, 3, "cp3 crashes")
	in.Answers[2].Report.Repairs.Edited = []string{"etcd"}
	if got := describeActions(choose(t, in)); !strings.Contains(got, "revert manifest") {
		t.Errorf("with the same data: got %q", got)
	}

	in.Committed = in.Answers[0].Report.Data.ConsistentIndex
	in.Answers[2].Report.Data.ConsistentIndex++
	log := in.Answers[2].Report.Data.Log
	log.LastIndex = max(log.LastIndex, in.Committed+1)
	if r := choose(t, in); len(r.Actions) > 0 || r.Plane.Node("cp3").State != topology.Stopped {
		t.Errorf("got %q, for %s", describeActions(r), r.Plane.Verdict.Message)
	}
}
