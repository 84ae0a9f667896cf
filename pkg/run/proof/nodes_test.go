package proof

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
)

func nodesResult(r *Report) Result {
	return r.Results[slices.IndexFunc(r.Results, func(r Result) bool { return r.Check == "Nodes" })]
}

// A silent Node is always named. It only passes if it is a worker, and evidence shows that it was absent before.
func TestAbsentWorkers(t *testing.T) {
	t.Parallel()
	stop, long := noon.Add(-5*time.Minute), noon.Add(-time.Hour)
	old := func(name string, s contents.NodeState) *contents.NodeEvidence {
		return &contents.NodeEvidence{Begun: stop, States: contents.NodeStates{name: s}}
	}
	for name, tc := range map[string]struct {
		node   apiserver.Node
		before *contents.NodeEvidence
		want   State
	}{
		"check has no evidence":             {apiserver.Node{Since: long}, nil, Failed},
		"off in the old data":               {apiserver.Node{Ready: true}, old("w1", contents.NodeOff), OK},
		"missing in the old data":           {apiserver.Node{Since: noon}, old("other", contents.NodeExpected), OK},
		"running in the old data":           {apiserver.Node{Since: noon}, old("w1", contents.NodeExpected), Failed},
		"repaired after the snapshot":       {apiserver.Node{Since: long}, old("w1", contents.NodeExpected), Failed},
		"no old data, off in the snapshot":  {apiserver.Node{Since: long}, &contents.NodeEvidence{Begun: stop}, OK},
		"no old data, off since the run":    {apiserver.Node{Since: noon}, &contents.NodeEvidence{Begun: stop}, Failed},
		"no old data, no time":              {apiserver.Node{}, &contents.NodeEvidence{Begun: stop}, Failed},
		"a control-plane node that was off": {apiserver.Node{ControlPlane: true, Since: long}, old("w1", contents.NodeOff), Failed},
	} {
		facts := restored()
		tc.node.Name = "w1"
		facts[0].API.Nodes = append(facts[0].API.Nodes, tc.node)
		if got := nodesResult(Evaluate(facts, Scope{Before: tc.before})); got.State != tc.want || !strings.Contains(got.Evidence, "w1") {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// The evidence stays short with thousands of problems of each kind, and still names the control-plane node.
func TestManyWorkers(t *testing.T) {
	t.Parallel()
	facts, before := restored(), &contents.NodeEvidence{States: contents.NodeStates{}}
	api := &facts[0].API
	for i := range 5000 {
		name := fmt.Sprint("w", i)
		api.Nodes, api.Kubelets = append(api.Nodes, apiserver.Node{Name: name, Ready: i%2 == 0}), append(api.Kubelets, apiserver.Lease{Name: name})
		before.States[name] = []contents.NodeState{contents.NodeExpected, contents.NodeOff, contents.NodeRemoved}[i%3]
	}
	api.Nodes = append(api.Nodes, apiserver.Node{Name: "last", ControlPlane: true})
	report := Evaluate(facts, Scope{Before: before})
	if got := nodesResult(report); got.State != Failed || len(got.Evidence) > 800 || !strings.Contains(got.Evidence, "last: not ready") || len(report.NodeProblems) != 5001 {
		t.Errorf("%d problems: %.2000v", len(report.NodeProblems), got)
	}
}

func TestHashMemory(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		second Hash
		want   int // attempts in 100 rounds
	}{
		"equal":     {Hash{}, 1},
		"different": {Hash{Hash: 1}, 5},
		"compacted": {Hash{CompactRevision: 1}, 5},
		"failed":    {Hash{Error: "timeout"}, 5},
	} {
		var m HashMemory
		attempts := 0
		compute := func() []Hash { attempts++; return []Hash{{}, tc.second} }
		for range 100 {
			m.Hashes([]string{"a", "b"}, compute)
		}
		if m.Hashes([]string{"a", "b", "c"}, compute); attempts != tc.want+1 {
			t.Errorf("%s: %d attempts, with one for a new member", name, attempts)
		}
	}
}
