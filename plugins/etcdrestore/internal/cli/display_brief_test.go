package cli

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

func TestBrief(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		nodes := []string{"cp1", "cp2", "cp3"}
		c := newClusterProgress(&out, output.ProgressPlain, "run", nodes, nil)
		c.Brief(map[string]bool{})
		c.Phase("stage")
		for _, node := range nodes {
			c.Sent(node, 10, 10)
			for _, step := range [][2]string{{"stage", "data"}, {"stop", "manifests"}, {"stop", "containers"}} {
				c.Node(nodeapi.RunStatus{Node: node, Phase: step[0], Step: step[1], Event: "done"})
			}
		}
		c.Node(nodeapi.RunStatus{Node: "cp2", Phase: "start", Step: "etcd", Event: "failed", Error: "it hangs"})
		c.Node(nodeapi.RunStatus{Node: "cp2", Phase: "stop", Step: "containers", Event: "undone", GoingBack: true})
		c.Node(nodeapi.RunStatus{Node: "cp2", Outcome: "rolled back"})
		c.Close()
		want := `stage: preparing new data next to the old data
stop: stopping the old etcd
cp2          failed    start/etcd                      it hangs
back: rolling back
cp2          rolled back
`
		if diff := cmp.Diff(want, out.String()); diff != "" {
			t.Errorf("-want +got\n%s", diff)
		}
	})
}

// The end of the outage is announced immediately, and once.
func TestServesAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		c := newClusterProgress(&out, output.ProgressPlain, "run", []string{"cp1", "cp2"}, nil)
		c.Brief(map[string]bool{})
		c.Node(nodeapi.RunStatus{Node: "cp1", GoingBack: true, Ready: time.Now()})
		c.Node(nodeapi.RunStatus{Node: "cp1", Phase: "verify", Step: "ready", Event: "intent"})
		c.Node(nodeapi.RunStatus{Node: "cp2", Phase: "verify", Step: "ready", Event: "done", Committed: true, Ready: time.Now()})
		c.Node(nodeapi.RunStatus{Node: "cp1", Phase: "post-restore", Step: "nodes", Event: "intent", Committed: true, Ready: time.Now()})
		c.Close()
		if !strings.HasSuffix(out.String(), "is served\nThe API is available again, first on cp2.\npost-restore: finishing\n") {
			t.Error(out.String())
		}
	})
}
