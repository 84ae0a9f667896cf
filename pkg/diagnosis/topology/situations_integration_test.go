//go:build integration

package topology_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestNothingRash combines all fates of three nodes. No advice may make a situation worse.
func TestNothingRash(t *testing.T) {
	t.Parallel()
	fates := []string{
		"", "off", "not asked", "stopped", "empty", "damaged", "leaderless", "hangs", "full", "differs", "holds other data", "crashes", "refuses", "without a manifest", "expired", "a learner",
		"removed", "reset", "reinstalled", "restored by hand", "anew", "emptied",
		"restored", "restored+stopped", "restored+damaged", "restored+leaderless", "restored+hangs", "restored+crashes",
	}
	for i, first := range fates {
		for j, second := range fates[i:] {
			for _, third := range fates[i+j:] {
				all := []string{first, second, third}
				if strings.Count(strings.Join(all, ","), "restored") > 1+strings.Count(strings.Join(all, ","), "by hand") {
					continue // one restore leaves out the other nodes
				}
				for turn := range all { // no two nodes have the same fate
					for _, api := range []string{"all well", "no API"} {
						text := api
						for k := range all {
							for _, fate := range strings.FieldsFunc(all[(turn+k)%3], func(r rune) bool { return r == '+' }) {
								text += fmt.Sprintf(", cp%d %s", k+1, fate)
							}
						}
						requireCareful(t, text, newPlane(t, topologytest.Situation(t, 3, text), topology.Choice{}))
					}
				}
			}
		}
	}
}

func requireCareful(t *testing.T, text string, c *topology.ControlPlane) {
	t.Helper()
	v := verdictOf(c)
	wrong := func(format string, args ...any) {
		t.Errorf("%s\n  %s: %s\n  %q\n  %s", text, v.State, v.Message, words(v.Steps), fmt.Sprintf(format, args...))
	}
	strangers, sound, hidden := 0, true, false
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Report == nil {
			hidden = true
			continue
		}
		if n.Report.Health.Serves && !(n.State == topology.Serving && n.Member != nil) {
			strangers++
		}
		sound = sound && n.State == topology.Serving
	}
	if v.State == topology.StateHealthy && !sound {
		wrong("a node does not serve")
	}
	if strangers > 0 && v.State != topology.StateSplit && v.State != topology.StateLost && (v.State != topology.StateUnknown || !hidden) {
		wrong("%d nodes serve other data", strangers)
	}
	for i, s := range v.Steps {
		n := c.Node(s.On)
		switch {
		case takes(s) && !serveWithout(c, n) && (n == nil || n.State != topology.Emptied): // the node does not serve data
			wrong("%s is taken away, and nobody knows that the others serve without it", s.On)
		case decision.Is[decision.Rejoin](s) && n != nil && n.Report != nil && n.Report.Restored != nil:
			wrong("the restored data of %s are to go", s.On)
		case decision.Is[decision.RemoveMember](s) && n != nil && n.Voter() && n.State == topology.Serving && !c.Divergent:
			wrong("%s serves, and is to be removed", s.On)
		case decision.Is[decision.RemoveMember](s) && i == 0 && !strings.Contains(text, s.On+" re"): // the node was reset or reinstalled
			wrong("a member is to be removed before anything else was tried")
		case decision.Is[decision.Plan](s) && v.State != topology.StateSplit && serveWithout(c, nil):
			wrong("a cluster that serves is to be restored")
		}
	}
	if len(v.Steps) == 0 && v.State != topology.StateUnknown {
		wrong("and what now?")
	}
}

// takes reports whether a step removes a node, its vote or its data.
func takes(s decision.Step) bool {
	switch s.Do.(type) {
	case decision.Rejoin, decision.GiveUp, decision.RemoveMember:
		return true
	case decision.Shell:
		return textOf(s) == "poweroff" || strings.HasPrefix(textOf(s), "mv -n /var/lib/etcd") || strings.HasPrefix(textOf(s), "kubeadm join")
	}
	return false
}

// serveWithout reports whether the cluster has a quorum without a node. A member with a leader proves a
// quorum of members that were not asked. If several clusters were restored separately by hand, one
// serving cluster is enough.
func serveWithout(c *topology.ControlPlane, without *topology.Node) bool {
	voters, serving, vouched, unseen := 0, 0, 0, 0
	for i := range c.Nodes {
		n := &c.Nodes[i]
		switch {
		case c.ClusterID == "" && n != without && n.State == topology.Serving && !n.Report.Health.Emptied:
			return true
		case !n.Voter():
			continue
		case n == without:
		case n.State == topology.Serving:
			serving++
		case n.State == topology.NotAsked && n.Ready != nil && *n.Ready:
			vouched++
		case n.State == topology.Unreached, n.State == topology.NoReport, n.State == topology.NotAsked, n.State == topology.NoAnswer, n.State == topology.Hanging:
			unseen++
		}
		voters++
	}
	return serving+vouched > 0 && serving+vouched+unseen > voters/2 && (serving > 0 || without != nil)
}
