package topology_test

import (
	"regexp"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestAdviceInPods repeats the situations in a StatefulSet. No text may need a host.
func TestAdviceInPods(t *testing.T) {
	t.Parallel()
	needsHost := regexp.MustCompile(`(?i)ssh|--exclude-node|--members|power|kubelet|kubeadm|systemctl|manifest|machine|boot|control-plane`)
	count := 0
	for _, c := range topologytest.Cases() {
		if !c.FitsPods() {
			continue
		}
		in := c.Input(t)
		topologytest.InPods(&in)
		plane, err := topology.New(in, topology.Choice{})
		kit.Must(t, err)
		texts := []string{plane.Verdict.Message}
		for _, f := range plane.Findings {
			texts = append(texts, f.Message, f.Resolve, f.Command)
		}
		for _, s := range verdictOf(plane).Steps {
			if !decision.Is[decision.Shell](s) || textOf(s) == "poweroff" { // a command for a host becomes one that inspects the pod
				texts = append(texts, textOf(s))
			}
		}
		if at := slices.IndexFunc(texts, needsHost.MatchString); at >= 0 {
			t.Errorf("%s: %s", c, texts[at])
		}
		count++
	}
	if count < 60 {
		t.Errorf("only %d situations", count)
	}
}
