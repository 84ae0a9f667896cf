package topology_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestAdviceInPods repeats the situations in a StatefulSet. No text may need a host.
func TestAdviceInPods(t *testing.T) {
	t.Parallel()
	situations, err := os.ReadFile("testdata/situations.txt")
	kit.Must(t, err)
	ofHosts := regexp.MustCompile(`manifest|kubelet|overlooked|about to begin|edited|reset|reinstalled|volume|elsewhere|mounted|barrier|stale|anew|emptied|moved away|moved by hand|admin|without a key|just made`)
	needsHost := regexp.MustCompile(`(?i)ssh|--exclude-node|--members|power|kubelet|kubeadm|systemctl|manifest|machine|boot|control-plane`)
	count := 0
	for line := range strings.Lines(string(situations)) {
		size, text, is := strings.Cut(strings.TrimSpace(line), " nodes: ")
		if !is || strings.HasPrefix(line, "#") || ofHosts.MatchString(text) {
			continue
		}
		in := topologytest.Situation(t, int(size[0]-'0'), text)
		topologytest.InPods(&in)
		plane, err := topology.New(in, topology.Choice{})
		kit.Must(t, err)
		texts := []string{plane.Verdict.Message}
		for _, f := range plane.Findings {
			texts = append(texts, f.Message, f.Resolve, f.Command)
		}
		for _, s := range plane.Verdict.Steps {
			if s.Do != topology.DoOn || s.Arg == "poweroff" { // a command for a host becomes one that inspects the pod
				texts = append(texts, s.Arg)
			}
		}
		if at := slices.IndexFunc(texts, needsHost.MatchString); at >= 0 {
			t.Errorf("%s: %s", text, texts[at])
		}
		count++
	}
	if count < 60 {
		t.Errorf("only %d situations", count)
	}
}
