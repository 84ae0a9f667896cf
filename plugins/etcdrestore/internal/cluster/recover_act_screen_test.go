package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func TestActionScreen(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string][]string{
		"cp3 stopped, cp3 no kubelet": {"DEGRADED: On cp3, the kubelet is not running", "Downtime: none", "a program may have been stopped on purpose"},
		"cp1 unready":                 {"DEGRADED: On cp1", "Downtime: a pause of the kubelet on cp1", "a program is stopped or restarted"},
		"cp1 forced, cp3 empty":       {"DEGRADED: ", "Downtime: etcd has no quorum until its member on cp1"},
	} {
		plane, err := topology.New(topologytest.Situation(t, 3, situation), topology.Choice{})
		kit.Must(t, err)
		chosen := remedy.Choose(plane, false)
		for _, a := range chosen.Actions {
			a.Preview = nodefix.Preview{Does: "act", Lines: []string{"a detail"}, Effect: touching("stopped")}
			if plane.Node(a.Node).Report.Kubelet.Running {
				a.Effect = touching("running")
			}
		}

		text := oneLine(newRecovering(t, "").newScreen(chosen).Words())
		if !strings.HasPrefix(text, want[0]) {
			t.Errorf("%s: the screen does not begin with %q: %s", situation, want[0], text)
		}
		for _, part := range append(want, "a detail") {
			if !strings.Contains(text, part) {
				t.Errorf("%s: no %q in: %s", situation, part, text)
			}
		}
	}
}

// The screen only denies a loss if no action sets data aside, and no damage threatens the cluster's data.
func TestActionScreenShowsLoss(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		situation, loses string
		want             string
		risks            []remedy.Risk
	}{
		{"cp1 expired, no API", "", "none", []remedy.Risk{remedy.Restart}},
		{"cp1 expired, cp1 damaged, no API", "", "damaged", []remedy.Risk{remedy.Restart}},
		{"cp1 stopped, no API", "the writes in /old", "/old", []remedy.Risk{remedy.Restart, remedy.Loss}},
	} {
		in := topologytest.Situation(t, 1, tc.situation)
		in.Answers[0].Report.Repairs = symptom.Repairs{Signable: []string{"etcd-server"}, Due: []string{"etcd-server"}, ClockSynchronized: true}
		plane, err := topology.New(in, topology.Choice{})
		kit.Must(t, err)
		chosen := remedy.Choose(plane, false)
		for _, a := range chosen.Actions {
			a.Preview = nodefix.Preview{Does: "act", Effect: touching("stopped")}
			a.Loses = tc.loses
		}

		s := newRecovering(t, "").newScreen(chosen)
		if !strings.Contains(s.Loses, tc.want) || !slices.Equal(s.Risks, tc.risks) {
			t.Errorf("%s: the loss is %q, with the risks %v", tc.situation, s.Loses, s.Risks)
		}
	}
}
