package topology_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

const allByHand = "cp1 cp2 cp3 restored by hand"

func withoutCA(r *topology.Report) { r.PeerAuthorities = nil }

// withOwnName gives a node the data of a restore with its own --name and --initial-cluster.
func withOwnName(r *topology.Report) {
	id := "e" + r.Hostname[2:]
	r.Data.ClusterID, r.Data.MemberID, r.Health.Leader = "c"+id, id, id
	r.Data.Members = []topology.Member{{ID: id, Name: r.Hostname, PeerURLs: r.Etcd.PeerURLs}}
}

func changed(t *testing.T, situation string, changes ...func(*topology.Input)) topology.Input {
	t.Helper()
	input := topologytest.Situation(t, 3, situation)
	for _, change := range changes {
		change(&input)
	}
	return input
}

// severalClusters is a control plane whose nodes have the data of several clusters, and provably belong together.
type severalClusters struct {
	input topology.Input
	want  string // the nodes of each cluster
}

func casesOfSeveralClusters(t *testing.T) map[string]severalClusters {
	t.Helper()
	unstarted := func(r *topology.Report) { r.Data.Members[0].Name = "default" }
	rotating := func(r *topology.Report) { r.PeerAuthorities = append(r.PeerAuthorities, "new") }
	return map[string]severalClusters{
		"without flags":   {changed(t, allByHand), "cp1; cp2; cp3"},
		"with own names":  {changed(t, "all well", on(0, withOwnName), on(1, withOwnName), on(2, withOwnName)), "cp1; cp2; cp3"},
		"two and one":     {changed(t, "cp1 restored by hand"), "cp2 and cp3; cp1"},
		"one is stopped":  {changed(t, allByHand+", cp1 stopped", on(0, unstarted)), "cp2; cp1; cp3"},
		"none has run":    {changed(t, allByHand+", cp1 cp2 cp3 stopped, no API", on(0, unstarted), on(1, unstarted), on(2, unstarted)), "cp1; cp2; cp3"},
		"one has no data": {changed(t, "cp1 cp2 restored by hand, cp3 empty"), "cp1; cp2"},
		"a CA is rotated": {changed(t, allByHand, on(1, rotating)), "cp1; cp2; cp3"},
	}
}

// TestRestoreOfSeveralClusters checks that a restore includes all nodes, and knows each old cluster.
func TestRestoreOfSeveralClusters(t *testing.T) {
	t.Parallel()
	for name, tc := range casesOfSeveralClusters(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newPlane(t, tc.input, topology.Choice{})
			if err := c.Check(); err != nil {
				t.Fatal(err)
			}

			var clusters []string
			for _, cluster := range c.Split().Clusters {
				clusters = append(clusters, cluster.Name())
			}
			if got := strings.Join(clusters, "; "); got != tc.want {
				t.Errorf("the clusters are %s, want %s", got, tc.want)
			}
			if excluded, _ := c.ToLeaveOut(); len(excluded) > 0 || c.NeedsMoreThanPlan() {
				t.Errorf("the advice excludes %q, or needs more than a plan", excluded)
			}
			if got := strings.Count(c.InitialCluster(), "=https://10.0.0."); got != 3 {
				t.Errorf("the new cluster is %s", c.InitialCluster())
			}
		})
	}
}

// TestSeveralClustersWithoutProof checks that each refusal names its one cause.
func TestSeveralClustersWithoutProof(t *testing.T) {
	t.Parallel()
	const twoByHand = "cp1 cp2 restored by hand, "
	withCP2 := func(change func(*topology.Report)) topology.Input { return changed(t, allByHand, on(1, change)) }
	for want, tc := range map[string]struct {
		input   topology.Input
		exclude []string
		hint    string
	}{
		"10.0.0.2 has another etcd CA than 10.0.0.1":       {withCP2(func(r *topology.Report) { r.PeerAuthorities = []string{"0d"} }), nil, "one control plane"},
		"10.0.0.2 has another Kubernetes CA than 10.0.0.1": {withCP2(func(r *topology.Report) { r.Authorities = []string{"0d"} }), nil, "one control plane"},
		"the CA of etcd's peers cannot be read on cp2":     {withCP2(withoutCA), nil, "--peer-trusted-ca-file"},
		"the CA of Kubernetes cannot be read on cp2":       {withCP2(func(r *topology.Report) { r.Authorities = nil }), nil, "/etc/kubernetes/pki/ca.crt"},
		"the settings of etcd on cp2 are not known":        {changed(t, allByHand+", cp2 without a manifest"), nil, "manifest"},
		"cp3 may serve one of them, but does not answer":   {changed(t, twoByHand+"cp3 off"), nil, "power it on"},
		"cp3 may serve one of them, but was not asked":     {changed(t, twoByHand+"cp3 not asked"), nil, "add --ssh 10.0.0.3"},
		"cp3 may serve one of them, but is excluded":       {changed(t, twoByHand+"cp3 off"), []string{"cp3"}, "plan --help"},
	} {
		c := newPlane(t, tc.input, topology.Choice{Exclude: tc.exclude})
		err := c.Check()
		if !errors.Is(err, topology.ErrDisagree) || !strings.Contains(fmt.Sprint(err), want) || !strings.Contains(hint.Of(err), tc.hint) || c.Split() != nil {
			t.Errorf("%s: got %v\nhint: %s", want, err, hint.Of(err))
		}
	}

	gone := topology.Choice{Exclude: []string{"cp3"}, Destroyed: []string{"cp3"}}
	if c := newPlane(t, changed(t, twoByHand+"cp3 off"), gone); c.Check() != nil || c.Split() == nil {
		t.Errorf("without a destroyed node: %v", c.Check())
	}
	omitted := topology.Choice{Members: "cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380"}
	if c := newPlane(t, changed(t, allByHand), omitted); c.Check() == nil {
		t.Error("a node is restored that --members omits")
	}
	if err := newPlane(t, changed(t, "cp1 restored, cp3 off"), topology.Choice{}).Check(); err == nil || strings.Contains(err.Error(), "may serve one of them") {
		t.Errorf("with a node that is only to be powered on to rejoin: %v", err)
	}
}
