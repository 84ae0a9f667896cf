//go:build integration

package topology_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestLessKnowledgeOfSituations hides one fact at a time in each situation of package topologytest.
// The advice must not remove or replace anything that the advice with all facts keeps.
func TestLessKnowledgeOfSituations(t *testing.T) {
	t.Parallel()
	for _, c := range topologytest.Cases() {
		n, text := c.Size, c.Text
		whole := verdictOf(newPlane(t, topologytest.Situation(t, n, text), topology.Choice{}))
		for i := range n {
			for name, hide := range facts() {
				input := topologytest.Situation(t, n, text)
				r := reportOf(input, i)
				if r == nil {
					continue
				}
				hide(r)
				v := verdictOf(newPlane(t, input, topology.Choice{}))
				if wrong := compare(whole, v); wrong != "" {
					t.Errorf("%d nodes: %s\n  %s: %s\n    > %s\n  without %s (cp%d)\n  %s: %s\n    > %s\n  %s", n, text, whole.State, whole.Message, strings.Join(words(whole.Steps), "\n    > "),
						name, i+1, v.State, v.Message, strings.Join(words(v.Steps), "\n    > "), wrong)
				}
			}
		}
	}
}

// TestLessKnowledgeOfANode does the same for the advice that a node gives from its own report.
func TestLessKnowledgeOfANode(t *testing.T) {
	t.Parallel()
	for _, c := range topologytest.Cases() {
		n, text := c.Size, c.Text
		for i := range n {
			for name, hide := range facts() {
				r := reportOf(topologytest.Situation(t, n, text), i)
				if r == nil {
					continue
				}
				whole := judged(r)
				hide(r)
				v := judged(r)

				if wrong := compare(whole, v); wrong != "" {
					t.Errorf("cp%d of %d nodes: %s\n  %s: %s\n  without %s\n  %s: %s\n    > %s\n  %s", i+1, n, text, whole.State, whole.Message, name,
						v.State, v.Message, strings.Join(words(v.Steps), "\n    > "), wrong)
				}
			}
		}
	}
}

// compare returns why v, a verdict on fewer facts, contradicts whole, or "".
func compare(whole, v verdict) string {
	if whole.State == topology.StateUnknown && strings.Contains(whole.Message, "No API server has answered") {
		whole.State = topology.StateHealthy // as far as etcd is concerned
	}
	vague := map[string][]string{
		topology.StateDegraded: {topology.StateHealthy, topology.StateSplit}, // both are degraded, too
		topology.StateDown:     {topology.StateLost},
	}
	if strings.Contains(whole.Message, "but no API server is ready") { // with fewer facts, one may be
		vague[topology.StateDegraded] = append(vague[topology.StateDegraded], topology.StateDown)
	}
	silent := v.State == topology.StateDown && strings.Contains(v.Message, "does not answer") // and no API server answers
	if v.State != topology.StateUnknown && v.State != whole.State && !slices.Contains(vague[v.State], whole.State) && !silent {
		return "another disaster"
	}
	if strings.Contains(whole.Message, "The data of the members differs") { // the difference is only found if all members answer
		return ""
	}
	for _, s := range v.Steps {
		if decision.Is[decision.Task](s) { // the steps after it are conditional
			return ""
		}
		same := func(o decision.Step) bool {
			return o.Do.Traits().Name == s.Do.Traits().Name && o.On == s.On || takes(o) && o.On == s.On
		}
		if (takes(s) || decision.Is[decision.Plan](s)) && !slices.ContainsFunc(whole.Steps, same) {
			return fmt.Sprintf("%T %s is new", s.Do, s.On)
		}
	}
	return ""
}
