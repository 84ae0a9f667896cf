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

// TestOnlyNewMachines checks that machines without a control plane prove nothing about the cluster.
func TestOnlyNewMachines(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"reinstalled", "reset, cp1 empty"} {
		for _, others := range []string{"not asked", "off", "without a login", "reinstalled"} {
			for _, api := range []string{"all well", "no API", "unauthorized"} {
				text := fmt.Sprintf("cp1 %s, cp2 cp3 %s, %s", first, others, api)
				input := topologytest.Situation(t, 3, text)
				if r := input.Answers[0].Report; r != nil {
					r.Etcd = topology.Etcd{Error: r.Etcd.Error} // no manifest names the members
				}
				v := verdictOf(newPlane(t, input, topology.Choice{}))
				rebuilds := slices.ContainsFunc(v.Steps, decision.Is[decision.Rebuild])
				knowsOthers := api == "all well" || others == "off" || others == "without a login"
				if v.State != topology.StateUnknown || len(v.Steps) == 0 || rebuilds == knowsOthers {
					t.Errorf("%s\n  %s: %s\n  %q", text, v.State, v.Message, words(v.Steps))
				}
			}
		}
	}
}

// The name for ssh need not be known to the cluster.
func TestNewMachineIsItsMember(t *testing.T) {
	t.Parallel()
	in := topologytest.Situation(t, 2, "cp1 leaderless, cp2 never started, no API")
	in.Answers[0].Host = "cp1"
	in.Answers = append(in.Answers, topology.Answer{Host: "new", Address: "10.0.0.2", Err: topology.ErrBare})

	c := newPlane(t, in, topology.Choice{})
	if excluded, _ := c.ToLeaveOut(); len(excluded) != 1 || strings.Contains(allAdvice(c), "reinstalled") {
		t.Errorf("it leaves out %q: %s", excluded, allAdvice(c))
	}
}
