package topology_test

import (
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestEarlierRefusal checks that an old error about different data does not blame a member that started after it. Otherwise,
// recover starts the member that it has just stopped, and then stops a member with the right data.
func TestEarlierRefusal(t *testing.T) {
	t.Parallel()
	const (
		secondOff     = "no API, cp1 hangs, cp2 stopped, cp2 no kubelet, cp3 refuses"
		secondRefuses = "no API, cp1 hangs, cp2 cp3 refuses"
	)
	for name, tc := range map[string]struct {
		situation      string
		ended, kubelet time.Duration // how long ago on cp3; etcd on cp1 has run for a minute
		want           string
	}{
		"cp3 is about to start": {secondOff, 2 * time.Minute, time.Minute, "wait"},
		"cp3 is backing off":    {secondOff, 2 * time.Minute, time.Hour, "restart kubelet cp3"},
		"cp3 objects to cp1":    {secondOff, time.Second, time.Hour, "start kubelet cp2"},
		"only cp2 has met cp1":  {secondRefuses, 2 * time.Minute, time.Hour, "restart kubelet cp3"},
		"both object to cp1":    {secondRefuses, time.Second, time.Hour, "stop etcd cp1"},
	} {
		input := topologytest.Situation(t, 3, tc.situation)
		first, third := input.Answers[0].Report, input.Answers[2].Report
		first.Manifests.Components[0].Container.Started = new(first.Time.Add(-time.Minute))
		third.Manifests.Components[0].Container.Finished = new(third.Time.Add(-tc.ended))
		third.Kubelet.Started = new(third.Time.Add(-tc.kubelet))

		d := newPlane(t, input, topology.Choice{}).Decision()
		if len(d.Steps) == 0 || words(d.Steps)[0] != tc.want {
			t.Errorf("%s: got %+v, want first %+v", name, d, tc.want)
		}
	}
}
