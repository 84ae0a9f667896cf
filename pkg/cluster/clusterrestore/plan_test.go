package clusterrestore_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// Encoding and decoding does not change a plan. Decode accepts nothing else.
func TestDecode(t *testing.T) {
	t.Parallel()
	text, err := testPlan(t).Encode()
	if err != nil {
		t.Fatal(err)
	}
	p, err := clusterrestore.Decode(text)
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := p.Encode(); string(again) != string(text) {
		t.Errorf("read %s\nwrote %s", text, again)
	}
	for name, change := range map[string]func(map[string]any){
		"of one node":     func(p map[string]any) { p["kind"] = noderestore.Kind },
		"later version":   func(p map[string]any) { p["apiVersion"] = "etcd-restore/v2" },
		"unknown field":   func(p map[string]any) { p["command"] = "rm -rf /" },
		"a node too few":  func(p map[string]any) { delete(p["nodes"].(map[string]any), "cp2") },
		"a node too many": func(p map[string]any) { p["nodes"].(map[string]any)["cp4"] = p["nodes"].(map[string]any)["cp1"] },
		"another cluster": func(p map[string]any) { p["decision"].(map[string]any)["clusterID"] = "1" },
		"a path as an ID": func(p map[string]any) { p["decision"].(map[string]any)["id"] = "../x" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var plan map[string]any
			if err := json.Unmarshal(text, &plan); err != nil {
				t.Fatal(err)
			}
			change(plan)
			changed, err := json.Marshal(plan)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := clusterrestore.Decode(changed); !errors.Is(err, clusterrestore.ErrPlan) {
				t.Errorf("accepted: %v", err)
			}
		})
	}
}

// reports returns the reports of three nodes of a cluster, which all know all members.
func reports() map[string]topology.Report {
	all := map[string]topology.Report{}
	members := []topology.Member{
		{ID: "a1", Name: "cp1", PeerURLs: []string{"https://10.0.0.1:2380"}},
		{ID: "a2", Name: "cp2", PeerURLs: []string{"https://10.0.0.2:2380"}},
		{ID: "a3", Name: "cp3", PeerURLs: []string{"https://10.0.0.3:2380"}},
	}
	for _, m := range members {
		r := topology.Report{Hostname: m.Name}
		r.Etcd.Name, r.Etcd.PeerURLs, r.Etcd.Version = m.Name, m.PeerURLs, "3.6.5"
		r.Data.Path, r.Data.Members = "/var/lib/etcd", members
		all[m.Name] = r
	}
	return all
}

// oldPlan returns a plan that was created earlier from these reports.
func oldPlan(t *testing.T) *clusterrestore.Plan {
	p := testPlan(t)
	p.Decision.Revision = 1000
	for _, m := range reports()["cp1"].Data.Members {
		p.Decision.Old = append(p.Decision.Old, noderestore.Voter{ID: m.ID, Name: m.Name})
	}
	return p
}

// CheckUnchanged returns an error if the control plane has changed since the plan was created.
func TestCheckUnchanged(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change func(*clusterrestore.Request)
		want   error
	}{
		"nothing":        {func(*clusterrestore.Request) {}, nil},
		"a node is gone": {func(w *clusterrestore.Request) { delete(w.Nodes, "cp3") }, noderun.ErrChanged},
		"written beyond": {func(w *clusterrestore.Request) {
			r := w.Nodes["cp2"]
			r.Evidence = []revision.Evidence{{Source: "status", Revision: 1000}}
			w.Nodes["cp2"] = r
		}, revision.ErrNotCleared},
		"a member was added": {func(w *clusterrestore.Request) {
			r := w.Nodes["cp2"]
			r.Data.Members = append(r.Data.Members[:3:3], topology.Member{ID: "a4", Name: "cp4"})
			w.Nodes["cp2"] = r
		}, noderun.ErrChanged},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := clusterrestore.Request{Nodes: reports()}
			tc.change(&w)
			if err := oldPlan(t).CheckUnchanged(w); !errors.Is(err, tc.want) {
				t.Errorf("error %v, want %v", err, tc.want)
			}
		})
	}
}

// Nodes that are not restored must not be able to form a quorum (I6), for any membership that the old cluster may
// have had.
func TestOldQuorum(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		members   []string // members in the data of one node; the other nodes have three
		destroyed []string
		want      error
	}{
		"all in the plan":                {[]string{"cp1", "cp2", "cp3"}, nil, nil},
		"one of four is elsewhere":       {[]string{"cp1", "cp2", "cp3", "cp4"}, nil, nil},
		"four of seven are elsewhere":    {[]string{"cp1", "cp2", "cp3", "cp4", "cp5", "cp6", "cp7"}, nil, preflight.ErrTwoQuorums},
		"two of these are gone for good": {[]string{"cp1", "cp2", "cp3", "cp4", "cp5", "cp6", "cp7"}, []string{"cp6", "cp7"}, nil},
		"these two, by their IDs":        {[]string{"cp1", "cp2", "cp3", "cp4", "cp5", "cp6", "cp7"}, []string{"a6", "A7"}, nil},
		// One node of the plan may roll back while it has no connection to the other two, which commit.
		"two of five are elsewhere":     {[]string{"cp1", "cp2", "cp3", "cp4", "cp5"}, nil, preflight.ErrTwoQuorums},
		"one of these is gone for good": {[]string{"cp1", "cp2", "cp3", "cp4", "cp5"}, []string{"cp5"}, nil},
		"a misspelled name":             {[]string{"cp1", "cp2", "cp3", "cp4", "cp5"}, []string{"pc5"}, preflight.ErrTwoQuorums},
		"a name that no list has":       {[]string{"cp1", "cp2", "cp3"}, []string{"cp4"}, nil},
		"three in the place of one":     {[]string{"cp1"}, nil, preflight.ErrTwoQuorums},
		"three of six are elsewhere":    {[]string{"cp1", "cp2", "cp3", "cp4", "cp5", "cp6"}, nil, preflight.ErrTwoQuorums},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := clusterrestore.Request{Nodes: reports()}
			r := w.Nodes["cp1"]
			r.Data.Members = nil
			p := oldPlan(t)
			p.Decision.Old, p.Decision.Destroyed = nil, tc.destroyed
			for _, name := range tc.members {
				m := topology.Member{ID: strings.Replace(name, "cp", "a", 1), Name: name}
				if name == "cp7" {
					m.Name = "" // the name is known from another node
				}
				r.Data.Members = append(r.Data.Members, m)
			}
			for _, name := range slices.Compact(slices.Sorted(slices.Values(append(tc.members, "cp1", "cp2", "cp3")))) {
				p.Decision.Old = append(p.Decision.Old, noderestore.Voter{ID: strings.Replace(name, "cp", "a", 1), Name: name})
			}
			w.Nodes["cp1"] = r
			err := p.CheckUnchanged(w)
			if !errors.Is(err, tc.want) {
				t.Errorf("error %v, want %v", err, tc.want)
			}
			if tc.want == nil || len(tc.members) == 1 {
				return // the error has another cause than running members
			}
			if next := hint.Of(err); strings.Contains(next, "--assert-destroyed") || !strings.HasSuffix(next, "kubectl etcd-restore plan --help") {
				t.Errorf("the hint is %q", next)
			}
			for _, v := range p.Decision.Old { // the user asserts that they are destroyed
				if _, planned := p.Nodes[v.Name]; !planned {
					p.Decision.Destroyed = append(p.Decision.Destroyed, v.ID)
				}
			}
			if err := p.CheckUnchanged(w); err != nil {
				t.Errorf("without them: %v", err)
			}
		})
	}
}

// kubeadm's configuration contains one data directory for all nodes. If one node has to keep its path, all have to.
func TestAskForOneMode(t *testing.T) {
	t.Parallel()
	for why, want := range map[string]noderun.Mode{"": noderun.ModeManifest, "a patch": noderun.ModeSwap} {
		w := newWorld("cp1", "cp2", "cp3")
		w.node("cp2").pinned = why
		p := testPlan(t)
		for _, name := range p.Names() {
			p.Nodes[name] = noderun.Part{}
		}
		p.Members = w.byName()
		if err := p.Check(t.Context()); err != nil {
			t.Fatal(err)
		}
		for name, part := range p.Nodes {
			if part.Mode != want {
				t.Errorf("%q: %s has mode %s", why, name, part.Mode)
			}
		}
	}
}
