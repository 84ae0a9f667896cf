package proof

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/kube/absentnodes"
	"github.com/etcd-restore/etcd-restore/pkg/apiserver"
)

func nodesResult(r *Report) Result {
	return r.Results[slices.IndexFunc(r.Results, func(r Result) bool { return r.Check == "Nodes" })]
}

// A silent Node is always named. It only passes if it is a worker, and evidence shows that it was absent before.
func TestAbsentWorkers(t *testing.T) {
	t.Parallel()
	stop, long := noon.Add(-5*time.Minute), noon.Add(-time.Hour)
	old := func(name string, s absentnodes.State) *absentnodes.Evidence {
		return &absentnodes.Evidence{Begun: stop, States: absentnodes.States{name: s}}
	}
	for name, tc := range map[string]struct {
		node   apiserver.Node
		before *absentnodes.Evidence
		want   State
	}{
		"check has no evidence":             {apiserver.Node{Since: long}, nil, Failed},
		"off in the old data":               {apiserver.Node{Ready: true}, old("w1", absentnodes.Off), OK},
		"missing in the old data":           {apiserver.Node{Since: noon}, old("other", absentnodes.Expected), OK},
		"running in the old data":           {apiserver.Node{Since: noon}, old("w1", absentnodes.Expected), Failed},
		"repaired after the snapshot":       {apiserver.Node{Since: long}, old("w1", absentnodes.Expected), Failed},
		"no old data, off in the snapshot":  {apiserver.Node{Since: long}, &absentnodes.Evidence{Begun: stop}, OK},
		"no old data, off since the run":    {apiserver.Node{Since: noon}, &absentnodes.Evidence{Begun: stop}, Failed},
		"no old data, no time":              {apiserver.Node{}, &absentnodes.Evidence{Begun: stop}, Failed},
		"a control-plane node that was off": {apiserver.Node{ControlPlane: true, Since: long}, old("w1", absentnodes.Off), Failed},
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
	facts, before := restored(), &absentnodes.Evidence{States: absentnodes.States{}}
	api := &facts[0].API
	for i := range 5000 {
		name := fmt.Sprint("w", i)
		api.Nodes, api.Kubelets = append(api.Nodes, apiserver.Node{Name: name, Ready: i%2 == 0}), append(api.Kubelets, apiserver.Lease{Name: name})
		before.States[name] = []absentnodes.State{absentnodes.Expected, absentnodes.Off, absentnodes.Removed}[i%3]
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
