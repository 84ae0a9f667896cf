package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// intactFates are fates of a member whose data is intact, and whose etcd fails for another reason.
func intactFates() []string {
	return []string{
		"stopped", "crashes", "overlooked", "out of memory", "short of memory", "with an older etcd", "beside nginx", "without peer.key",
		"without ca.crt", "with a crashing kubelet", "with a masked kubelet", "with a crashing runtime and kubelet",
		"with a stopped runtime and kubelet", "with a kubelet that cannot pull", "with a kubelet that complains",
	}
}

func TestIntactQuorumNeedsNoRestore(t *testing.T) {
	t.Parallel()
	for _, first := range intactFates() {
		for _, second := range intactFates() {
			for _, third := range []string{"empty", "damaged", "leaderless", "out of memory"} {
				text := fmt.Sprintf("cp1 %s, cp2 %s, cp3 %s, no API", first, second, third)
				d := newPlane(t, topologytest.Situation(t, 3, text), topology.Choice{}).Decision()
				if d.Procedure() != nil || d.Has(decision.Is[decision.Plan], decision.Is[decision.Save], decision.Is[decision.LeaveOut]) {
					t.Errorf("%s: %+v", text, d)
				}
			}
		}
	}
}

func TestOlderDataDoesNotCountAsIntact(t *testing.T) {
	t.Parallel()
	for _, newer := range []string{"cp1 moved away", "snapshot"} {
		text := "cp1 out of memory, cp1 at a lower revision, no API, " + newer
		c := newPlane(t, topologytest.Situation(t, 1, text), topology.Choice{})
		if !c.Decision().Has(decision.Is[decision.Plan]) || strings.Contains(c.Verdict.Message, "no restore") {
			t.Errorf("%s: %s", text, c.Verdict.Message)
		}
	}
}

func TestCrashingKubeletIsNotStarted(t *testing.T) {
	t.Parallel()
	for _, fate := range topologytest.Fates() {
		text := "cp3 with a crashing kubelet, cp3 " + fate
		for _, others := range []string{"", ", cp1 cp2 empty, no API"} {
			c := newPlane(t, topologytest.Situation(t, 3, text+others), topology.Choice{})
			n := c.Node("cp3")
			if n == nil || n.Report == nil {
				continue
			}
			f := n.Report.Failure
			if replaced := !f.Kubelet.IsRestarting() || f.Kubelet.IsRetrying() || f.Runtime != nil; replaced {
				continue
			}

			if c.Decision().HasOn("cp3", decision.Is[decision.StartKubelet]) {
				t.Errorf("%s%s: %q", text, others, words(verdictOf(c).Steps))
			}
		}
	}
}

func TestExcludedNodeIsNotStarted(t *testing.T) {
	t.Parallel()
	starts := []func(decision.Step) bool{
		func(s decision.Step) bool { return s.Do.Traits().By == decision.OwnNode },
		decision.Is[decision.Manual], decision.Is[decision.Rejoin], decision.Is[decision.GiveUp],
	}
	for _, fate := range append(intactFates(), "empty", "damaged", "refuses", "panics", "without its kubelet's files") {
		for _, others := range []string{"all well", "cp1 leaderless, cp2 empty, no API", "cp1 cp2 stopped, no API", "cp1 cp2 off, no API"} {
			text := "cp3 " + fate + ", " + others
			c := newPlane(t, topologytest.Situation(t, 3, text), topology.Choice{Exclude: []string{"cp3"}})
			if c.Decision().HasOn("cp3", starts...) || len(verdictOf(c).Steps) == 0 {
				t.Errorf("%s: %q", text, words(verdictOf(c).Steps))
			}
		}
	}
}

// recover waits for a booting node. A unit that systemd does not start would make that wait useless.
func TestStoppedUnitIsNotBooting(t *testing.T) {
	t.Parallel()
	for _, queued := range []bool{false, true} {
		input := topologytest.Situation(t, 1, "cp1 about to begin")
		topologytest.InUnits(&input)
		input.Answers[0].Report.Failure = &symptom.Failure{Etcd: &symptom.FailedUnit{State: "inactive (dead)", Queued: queued}}

		if booting := newPlane(t, input, topology.Choice{}).Booting(); booting != queued {
			t.Errorf("queued: %v, booting: %v", queued, booting)
		}
	}
}

func TestAPIServerGetsTimeToReconnect(t *testing.T) {
	t.Parallel()
	for age, waits := range map[time.Duration]bool{time.Minute: true, time.Minute + time.Second: false} {
		input := topologytest.Situation(t, 1, "cp1 unready, API times out")
		r := input.Answers[0].Report
		r.Manifests.Components[0].Container.Started = new(r.Time.Add(-age))

		if booting := newPlane(t, input, topology.Choice{}).Booting(); booting != waits {
			t.Errorf("%v after the start of etcd, booting: %v", age, booting)
		}
	}
}
