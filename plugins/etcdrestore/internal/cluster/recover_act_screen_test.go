package cluster

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func TestActionScreen(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string][]string{
		"cp3 stopped, cp3 no kubelet": {"DEGRADED: On cp3, the kubelet is not running", "Downtime: none", "a program may have been stopped on purpose"},
		"cp1 unready":                 {"DEGRADED: On cp1", "Downtime: each program", "a program is stopped or restarted"},
		"cp1 forced, cp3 empty":       {"DEGRADED: ", "Downtime: etcd has no quorum until its member on cp1"},
	} {
		plane, err := topology.New(topologytest.Situation(t, 3, situation), topology.Choice{})
		kit.Must(t, err)
		chosen := remedy.Choose(plane, false)
		for _, a := range chosen.Actions {
			a.Preview = nodefix.Preview{Does: "act", Lines: []string{"a detail"}, Risks: []nodefix.Risk{nodefix.Restart}}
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
