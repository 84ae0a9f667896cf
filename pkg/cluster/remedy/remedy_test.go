package remedy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func choose(t *testing.T, in topology.Input) *Remedy {
	t.Helper()
	plane, err := topology.New(in, topology.Choice{})
	kit.Must(t, err)
	return Choose(plane, len(in.Snapshots) > 0)
}

// TestSituations checks that the remedy is safe in each situation of package topologytest.
func TestSituations(t *testing.T) {
	t.Parallel()
	for _, c := range topologytest.Cases() {
		requireSafe(t, c.String(), choose(t, c.Input(t)))
	}
}

// TestAllCombinations gives each of three nodes each state.
func TestAllCombinations(t *testing.T) {
	t.Parallel()
	states := []string{"", "off", "without a login", "reinstalled", "stopped", "empty", "damaged", "bad page", "leaderless", "hangs", "anew", "not mounted", "crashes", "forced"}
	kinds := map[Kind]int{}
	for n := range len(states) * len(states) * len(states) {
		text := "no API"
		for node := 1; node <= 3; node, n = node+1, n/len(states) {
			if state := states[n%len(states)]; state != "" {
				text += fmt.Sprintf(", cp%d %s", node, state)
			}
		}
		r := choose(t, topologytest.Situation(t, 3, text))
		requireSafe(t, text, r)
		kinds[r.Kind]++
	}
	if kinds[Restore] == 0 || kinds[Rejoin] == 0 {
		t.Error(kinds)
	}
}

// requireSafe checks that a remedy decides nothing that only the user can know.
func requireSafe(t *testing.T, name string, r *Remedy) {
	t.Helper()
	count := func(states ...topology.State) (n int) {
		for _, node := range r.Plane.Nodes {
			if slices.Contains(states, node.State) {
				n++
			}
		}
		return n
	}
	v, restores := r.Plane.Verdict, r.Kind == Restore
	startable := count(topology.Serving, topology.NoLeader, topology.Hanging, topology.Stopped) - strings.Count(name, "refuses")
	hasData := func(member string) bool {
		votedOut := strings.Contains(name, member+" voted out") // the quorum has all its writes
		return r.Plane.Node(member).Report.Health.Serves || r.Plane.Node(member).State == topology.Stopped && !votedOut
	}
	unforces := len(r.Actions) == 1 && decision.Is[decision.SetFlag](r.Actions[0].step)
	onlyStarts := r.Kind == Act && !slices.ContainsFunc(r.Actions, func(a *Action) bool { // that is right whatever the other members do
		n := r.Plane.Node(a.Node)
		if decision.Is[decision.EndLeftover](a.step) { // it does not answer, and the pod starts with its data
			return !n.Report.HasLeftover()
		}
		return !decision.Is[decision.StartEtcd](a.step) || n.State != topology.Stopped
	})
	for fault, found := range map[string]bool{
		"the diagnosis is unknown":          r.Kind.Acts() && v.State == topology.StateUnknown && !onlyStarts,
		"it leaves out a node":              restores && count(topology.Unreached, topology.NoReport, topology.NotAsked, topology.Bare, topology.NotMounted) > 0,
		"the quorum could come back":        restores && startable >= v.Quorum,
		"--yes covers a possible loss":      restores && len(r.Risks) == 0 && (!v.Salvage.Majority && !v.Salvage.Provable || v.Salvage.Damaged),
		"--yes replaces a member's data":    len(r.Risks) == 0 && slices.ContainsFunc(r.Members, hasData),
		"the next start splits the cluster": r.Kind.Acts() && !unforces && len(r.Plane.Nodes) > 1 && strings.Contains(name, "forced"),
		"a broken cluster needs no remedy":  r.Kind == Nothing && v.State != topology.StateHealthy,
	} {
		if found {
			t.Errorf("%s: %s, and %s: %s", name, r.Kind, fault, v.Message)
		}
	}
}

func TestOwnRun(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for i, before := range []func(string){func(string) {}, Remember, Forget} {
		before("../a")
		in := topologytest.Input("cp1")
		in.Answers[0].Runs = []topology.Run{{Name: "b", Decision: "../a", Committed: true}}
		if r := choose(t, in); r.Kind != Resume || slices.Contains(r.Risks, OtherRun) == (i == 1) {
			t.Errorf("step %d: %+v", i, r)
		}
	}
}

func TestNeverWritten(t *testing.T) {
	t.Parallel()
	if r := choose(t, topologytest.Situation(t, 1, "cp1 without a key, snapshot")); r.Kind != Restore || !slices.Contains(r.Risks, Backup) {
		t.Errorf("%+v", r)
	}
}

// A member that was stopped before a client deleted the keys may have newer data than the backup.
func TestDeletedNextToStoppedMember(t *testing.T) {
	t.Parallel()
	if r := choose(t, topologytest.Situation(t, 3, "cp1 cp2 emptied, cp3 stopped, snapshot")); r.Kind.Acts() {
		t.Errorf("%s, for %s", r.Kind, r.Plane.Verdict.Message)
	}
}
