package topology_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func TestFailedCheckIsNotHealthy(t *testing.T) {
	t.Parallel()
	checks := topology.Checks{Failed: []topology.FailedCheck{{Name: "Controllers", Evidence: "the lease has no holder"}}}
	input := topologytest.Input("cp1", "cp2", "cp3")

	c := newPlane(t, input, topology.Choice{})
	c.TakeChecks(checks)
	if d := c.Decision(); c.Verdict.State != topology.StateDegraded || !d.Only(decision.Is[decision.Check]) || len(c.Unquoted()) != 1 {
		t.Errorf("all nodes: %+v, %+v", c.Verdict, d)
	}

	a := input.Answers[0].Report.Judge(nil).WithChecks(checks)
	if a.State != topology.StateDegraded || !strings.Contains(a.Message, "no holder") {
		t.Errorf("one node: %+v", a)
	}
}

func TestVerdictNamesWhatIsUnchecked(t *testing.T) {
	t.Parallel()
	input := topologytest.Input("cp1", "cp2", "cp3")
	for _, want := range [][]string{{"Admission"}, {topology.HashCheck, "Admission"}} {
		c := newPlane(t, input, topology.Choice{})
		c.TakeChecks(topology.Checks{Unchecked: []string{topology.HashCheck, "Admission"}})
		if c.Verdict.State != topology.StateHealthy || !slices.Equal(c.Verdict.Unchecked, want) {
			t.Errorf("got %+v, want %q", c.Verdict, want)
		}
		input.Hashes = nil
	}
}

// node status has fewer facts than status, but both have to agree on whether something is wrong.
func TestNodeStatusAgreesWithStatus(t *testing.T) {
	t.Parallel()
	for _, situation := range topologytest.Cases() {
		input := situation.Input(t)
		c := newPlane(t, input, topology.Choice{})
		for _, a := range input.Answers {
			if a.Report == nil {
				continue
			}
			alone := a.Report.Judge(a.Runs).State
			isAlone := len(c.Nodes) == 1 && c.Kubernetes == nil && c.Verdict.State != topology.StateUnknown

			if (isAlone || c.Verdict.State == topology.StateHealthy) && alone != c.Verdict.State {
				t.Errorf("%s: status is %s, but node status on %s is %s", situation, c.Verdict.State, a.Host, alone)
			}
		}
	}
}

func TestPressureIsNamed(t *testing.T) {
	t.Parallel()
	input := topologytest.Input("cp1")
	input.Kubernetes = &topology.Kubernetes{Nodes: []topology.KubeNode{{Name: "cp1", Ready: true, Addresses: []string{"10.0.0.1"}, Pressures: []string{"DiskPressure"}}}}
	input.ThroughKubernetes = true

	c := newPlane(t, input, topology.Choice{})
	if c.Verdict.State != topology.StateHealthy || !strings.Contains(c.Verdict.Message, "But cp1 has DiskPressure") || len(c.Unquoted()) != 1 {
		t.Errorf("%+v", c.Verdict)
	}
}

func TestOnlyKnownWorkersCanBeExcluded(t *testing.T) {
	t.Parallel()
	input := topologytest.Input("cp1")
	input.Kubernetes = &topology.Kubernetes{Nodes: []topology.KubeNode{{Name: "cp1", Ready: true, Addresses: []string{"10.0.0.1"}}}}
	input.Kubernetes.Kubelets = map[string]string{"w1": "v1.37.0"}
	newPlane(t, input, topology.Choice{Exclude: []string{"w1"}, Workers: true})

	for _, choice := range []topology.Choice{{Exclude: []string{"w1"}}, {Exclude: []string{"w2"}, Workers: true}} {
		if _, err := topology.New(input, choice); !errors.Is(err, topology.ErrChoice) {
			t.Errorf("%+v: %v", choice, err)
		}
	}
}
