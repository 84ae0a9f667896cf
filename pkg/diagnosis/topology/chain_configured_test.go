package topology_test

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func TestConfiguredURLs(t *testing.T) {
	t.Parallel()
	const own, typo = "https://127.0.0.1:2379", "https://127.0.0.1:2479"
	unchanged := func(topology.Input) {}
	secondUses := func(link symptom.Link) func(topology.Input) {
		return func(input topology.Input) { input.Answers[1].Report.APIServer.Links = []symptom.Link{link} }
	}
	allUse := func(url string) func(topology.Input) {
		return func(input topology.Input) {
			for _, a := range input.Answers {
				a.Report.APIServer.Links = []symptom.Link{{URL: url, ClusterID: "c1"}}
			}
		}
	}

	for name, tc := range map[string]struct {
		configured []string
		change     func(topology.Input)
		corrected  bool
	}{
		"kubeadm's default":          {nil, unchanged, false},
		"the URL in use":             {[]string{own}, unchanged, false},
		"another URL of a member":    {[]string{clientURL(1)}, unchanged, false},
		"a wrong port":               {[]string{typo}, unchanged, true},
		"a wrong port of a member":   {[]string{"https://10.0.0.2:2479"}, unchanged, true},
		"a wrong and a right URL":    {[]string{typo, own}, unchanged, false},
		"an unknown host":            {[]string{"https://etcd.example:2379"}, unchanged, false},
		"a proxy that is in use":     {[]string{typo}, allUse(typo), false},
		"API servers that differ":    {[]string{typo}, secondUses(symptom.Link{URL: clientURL(1), ClusterID: "c1"}), false},
		"a broken link":              {[]string{typo}, secondUses(failsAt(own, "")), false},
		"a link to another cluster":  {[]string{typo}, secondUses(symptom.Link{URL: own, ClusterID: "c9"}), false},
		"a member that does not run": {[]string{typo}, func(input topology.Input) { topologytest.Stopped(input.Answers[2].Report, 4, 900) }, false},
	} {
		input := topologytest.Input("cp1", "cp2", "cp3")
		for i, a := range input.Answers {
			a.Report.Etcd.ListenClientURLs = []string{own, clientURL(i)}
		}
		allUse(own)(input)
		input.Kubernetes.EtcdServers = tc.configured
		tc.change(input)

		d := newPlane(t, input, topology.Choice{}).Decision()
		if got := (decision.Step{On: "cp1", Do: setFlag("etcd-servers", own)}).IsIn(d.Steps); got != tc.corrected || got && d.State != topology.StateDegraded {
			t.Errorf("%s: %+v", name, d)
		}
	}
}
