package decision_test

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func TestList(t *testing.T) {
	t.Parallel()
	type steps = []decision.Step
	log := decision.Step{On: "cp1", Do: decision.Shell{Command: "journalctl"}}
	start := decision.Step{On: "cp1", Do: decision.StartKubelet{}, Otherwise: steps{log}}
	restart := decision.Step{On: "cp1", Do: decision.Restart{Component: "etcd"}}
	other := decision.Step{On: "cp2", Do: decision.StartKubelet{}}
	refused := decision.Step{On: "cp1", Do: decision.StartKubelet{}, Refusal: &decision.Refusal{Because: "it has no data", Instead: "put it back"}}
	restore := decision.Step{Do: decision.Restore{Unlock: []string{"cp1"}}, Otherwise: steps{{Do: decision.Save{}}, {Do: decision.Plan{}}}}

	for name, tc := range map[string]struct {
		reader decision.Reader
		tree   steps
		want   string
	}{
		"no step":                  {},
		"one recover for all":      {tree: steps{start, restart, other}, want: "recover"},
		"a fix has not helped":     {decision.Reader{Tried: steps{start}}, steps{start, restart}, "shell cp1 journalctl"},
		"another node is left":     {decision.Reader{Tried: steps{start}}, steps{start, other}, "shell cp1 journalctl, recover"},
		"it has no other step":     {decision.Reader{Tried: steps{other}}, steps{other}, "status"},
		"a refusal stops its node": {tree: steps{refused, restart}, want: "task cp1 recover does not start kubelet on cp1, because it has no data; put it back, status"},
		"after a save": {tree: steps{{Do: decision.Save{}}, other}, want: "save, task cp2 recover does not start kubelet on cp2, " +
			"because it cannot know when you have saved the data; do that yourself, status"},
		"a condition":           {tree: steps{{Do: decision.OnlyIf{Condition: "only if", Steps: steps{other}}}}, want: "task only if, recover"},
		"recover saves a shell": {tree: steps{restore}, want: "recover"},
		"by hand":               {decision.Reader{ByHand: true}, steps{restore}, "save, plan"},
	} {
		if got := strings.Join(topologytest.Words(tc.reader.List(tc.tree)), ", "); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
