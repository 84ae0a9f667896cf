package topology_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

func newPlane(t *testing.T, input topology.Input, choice topology.Choice) *topology.ControlPlane {
	t.Helper()
	c, err := topology.New(input, choice)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func three(change ...func(*topology.Input)) topology.Input {
	input := topologytest.Input("cp1", "cp2", "cp3")
	for _, f := range change {
		f(&input)
	}
	return input
}

// on changes the report of the node with index i.
func on(i int, changes ...func(*topology.Report)) func(*topology.Input) {
	return func(input *topology.Input) {
		for _, change := range changes {
			change(input.Answers[i].Report)
		}
	}
}

func away(i int) func(*topology.Input) {
	return func(input *topology.Input) {
		input.Answers[i] = topology.Answer{Host: input.Answers[i].Host, Err: fmt.Errorf("%w: ssh: No route to host", topology.ErrSilent)}
	}
}

func apiDown(input *topology.Input) {
	input.Kubernetes, input.KubernetesErr = nil, errors.New("connection refused")
}

// apiMute makes the API server run without answering.
func apiMute(input *topology.Input) {
	input.Kubernetes, input.KubernetesErr = nil, fmt.Errorf("https://10.0.0.1:6443: %w", syscall.ECONNREFUSED)
}

func leftOut(input *topology.Input) { topologytest.LeftOut(input, 2) }

func stopped(term, index uint64) func(*topology.Report) {
	return func(r *topology.Report) { topologytest.Stopped(r, term, index) }
}

func copiedManifest(r *topology.Report) {
	r.Manifests.Stray = []topology.Stray{{File: "etcd.yaml.bak", Problem: "duplicate", Idle: true, Other: "etcd.yaml"}}
}

// TestFindings checks that each contradiction between nodes, Kubernetes and etcd is reported, and
// blocks a restore until the user decides.
func TestFindings(t *testing.T) {
	t.Parallel()
	members := func(change func([]topology.Member) []topology.Member) func(*topology.Input) {
		return func(input *topology.Input) {
			for _, a := range input.Answers {
				a.Report.Data.Members = change(a.Report.Data.Members)
			}
		}
	}
	for name, tc := range map[string]struct {
		input   topology.Input
		kind    topology.Kind
		node    string
		text    string
		resolve string
		choice  topology.Choice // a choice with which the restore can begin; the zero value if it can begin anyway
	}{
		"node that is down": {
			three(away(1)), topology.NodeUnreachable, "cp2", "No route to host", "--exclude-node cp2",
			topology.Choice{Exclude: []string{"cp2"}},
		},
		"node that is down, and nobody knows its name": {
			three(apiDown, away(1)), topology.NodeUnreachable, "cp2", "cp2 does not answer", "--exclude-node cp2",
			topology.Choice{Exclude: []string{"10.0.0.2"}},
		},
		"member that was not asked": {
			three(apiDown, func(input *topology.Input) { input.Answers = input.Answers[:2] }),
			topology.NodeNotAsked, "cp3", "https://10.0.0.3:2380", "--ssh 10.0.0.3",
			topology.Choice{Exclude: []string{"cp3"}},
		},
		"member that is no node": {
			three(members(func(m []topology.Member) []topology.Member {
				return append(slices.Clone(m), topology.Member{ID: "dead", Name: "old", PeerURLs: []string{"https://10.0.0.9:2380"}})
			})),
			topology.MemberWithout, "old", "member old (dead)", "remove the member",
			topology.Choice{Exclude: []string{"old"}},
		},
		"member that has never started": {
			three(members(func(m []topology.Member) []topology.Member {
				return append(slices.Clone(m), topology.Member{ID: "dead", PeerURLs: []string{"https://10.0.0.9:2380"}})
			})),
			topology.MemberWithout, "10.0.0.9", "dead", "remove the member",
			topology.Choice{Members: "cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://10.0.0.3:2380"},
		},
		"node that is no member": {
			three(on(2, topologytest.Destroyed), members(func(m []topology.Member) []topology.Member { return m[:min(2, len(m))] })),
			topology.NodeWithout, "cp3", "not an etcd member", "--exclude-node cp3",
			topology.Choice{Exclude: []string{"cp3"}},
		},
		"node that is no member, named after all": {
			three(on(2, topologytest.Destroyed), members(func(m []topology.Member) []topology.Member { return m[:min(2, len(m))] })),
			topology.NodeWithout, "cp3", "not an etcd member", "--members",
			topology.Choice{Members: "cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://10.0.0.3:2380"},
		},
		"node that Kubernetes knows and nobody asked": {
			three(func(input *topology.Input) {
				input.Kubernetes.Nodes = append(input.Kubernetes.Nodes, topology.KubeNode{Name: "cp4", Addresses: []string{"10.0.0.4"}})
			}),
			topology.NodeNotAsked, "cp4", "not asked", "--ssh cp4",
			topology.Choice{Exclude: []string{"cp4"}},
		},
		"same member twice": {
			three(apiDown, on(1, func(r *topology.Report) { topologytest.Stopped(r, 4, 900); r.Data.MemberID = "a1" })),
			topology.MemberTwice, "cp2", "cp1 and cp2 have the data of the same member, a1", "",
			topology.Choice{},
		},
		"another cluster's data": {
			three(on(1, func(r *topology.Report) {
				topologytest.Stopped(r, 4, 900)
				r.Data.ClusterID = "c0"
				r.Data.MemberID = "b2"
			})),
			topology.ClusterOther, "cp2", "cluster c0, not c1", "",
			topology.Choice{},
		},
		"node that a restore has left out": {
			three(leftOut, on(2, withoutCA)), topology.ClusterOther, "cp3", "cluster c0, not c1: a restore may have left it out",
			"bring it back with rejoin cp3, or leave it out with --exclude-node cp3",
			topology.Choice{Exclude: []string{"cp3"}},
		},
		"removed and added again": {
			three(on(1, func(r *topology.Report) { topologytest.Stopped(r, 4, 900); r.Data.MemberID = "a0" })),
			topology.MemberRemoved, "cp2", "member a0, but the cluster lists it as a2", "",
			topology.Choice{},
		},
		"another name": {
			three(on(1, func(r *topology.Report) { topologytest.Leaderless(r); r.Etcd.Name = "infra2" })),
			topology.NameDiffers, "cp2", "infra2", "--members",
			topology.Choice{Exclude: []string{"cp2"}},
		},
		"another peer URL": {
			three(on(1, func(r *topology.Report) { r.Etcd.PeerURLs = []string{"https://localhost:2380"} })),
			topology.URLDiffers, "cp2", "https://localhost:2380", "--members",
			topology.Choice{Members: "cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://10.0.0.3:2380"},
		},
		"learner": {
			three(members(func(m []topology.Member) []topology.Member { m[2].Learner = true; return m })),
			topology.MemberLearner, "cp3", "no vote", "",
			topology.Choice{},
		},
		"other data directory in kubeadm's configuration": {
			three(func(input *topology.Input) { input.Kubernetes.DataDir = "/srv/etcd" }),
			topology.DataDirDiffers, "cp1", "/srv/etcd", "",
			topology.Choice{},
		},
		"kubeconfig of another cluster": {
			three(func(input *topology.Input) {
				input.Kubernetes.System = "another" // a cluster whose nodes have the same names and addresses
			}),
			topology.KubernetesOther, "", "https://10.0.0.100:6443 belongs to another cluster", "--context",
			topology.Choice{},
		},
		"expired kubeconfig": {
			topologytest.Situation(t, 3, "unauthorized"),
			topology.KubernetesPartly, "", "does not accept your kubeconfig", "admin.conf",
			topology.Choice{},
		},
		"not ready": {
			three(func(input *topology.Input) { input.Kubernetes.Nodes[0].Ready = false }),
			topology.NodeNotReady, "cp1", "not ready", "",
			topology.Choice{},
		},
		"alarm": {
			three(on(0, func(r *topology.Report) { r.Health.Alarms = []string{"NOSPACE"} })),
			topology.NodeUnhealthy, "cp1", "etcd refuses all writes", "",
			topology.Choice{},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newPlane(t, tc.input, topology.Choice{})
			i := slices.IndexFunc(c.Findings, func(f topology.Finding) bool { return f.Kind == tc.kind && f.Node == tc.node })
			if i < 0 {
				t.Fatalf("not found: %+v", c.Findings)
			}
			if f := c.Findings[i]; !strings.Contains(f.Message, tc.text) || !strings.Contains(f.Resolve, tc.resolve) {
				t.Errorf("%+v", f)
			}
			blocks := len(tc.choice.Exclude) > 0 || tc.choice.Members != ""
			if err := c.Check(); errors.Is(err, topology.ErrDisagree) != blocks {
				t.Errorf("before a choice: %v", err)
			}
			if err := newPlane(t, tc.input, tc.choice).Check(); err != nil {
				t.Errorf("after it: %v", err)
			}
		})
	}
}

// unseen changes a report to that of a user without root permissions.
func unseen(r *topology.Report) {
	topologytest.Destroyed(r)
	r.Root = false
}

// TestExternal checks that a restore is refused until the hosts of etcd are asked, and that the hint names them.
func TestExternal(t *testing.T) {
	t.Parallel()
	elsewhere := func(r *topology.Report) { topologytest.External(r, "https://etcd1:2379") }
	for name, input := range map[string]topology.Input{
		"flags of the API servers": three(apiDown, on(0, elsewhere), on(1, elsewhere), on(2, elsewhere)),
		"kubeadm's configuration":  three(on(0, elsewhere), on(1, elsewhere), on(2, elsewhere), func(input *topology.Input) { input.Kubernetes.External = []string{"https://etcd1:2379"} }),
	} {
		c := newPlane(t, input, topology.Choice{})
		err := c.Check()
		if !errors.Is(err, topology.ErrExternal) || !strings.HasSuffix(hint.Of(err), "add --ssh etcd1") || c.Verdict.State != topology.StateExternal {
			t.Errorf("%s: %v, %+v", name, err, c.Verdict)
		}
	}
	moved := three(apiDown, on(0, topologytest.Destroyed), on(1, topologytest.Destroyed), on(2, topologytest.Destroyed))
	for _, a := range moved.Answers { // an unfinished run has moved the manifests away
		a.Report.Etcd = topology.Etcd{Error: "no manifest"}
	}
	if urls := newPlane(t, moved, topology.Choice{}).External(); len(urls) > 0 {
		t.Errorf("stacked, and yet %v", urls)
	}
}

// TestInitialCluster checks that the restored cluster has all members that are not left out.
func TestInitialCluster(t *testing.T) {
	t.Parallel()
	nameless := func(input *topology.Input) {
		for _, a := range input.Answers {
			for i := range a.Report.Data.Members[1:] {
				a.Report.Data.Members[1+i].Name = ""
			}
		}
		input.Kubernetes.Pods[1].Member, input.Kubernetes.Pods[1].PeerURL = "cp2", "https://10.0.0.2:2380"
	}
	for name, tc := range map[string]struct {
		input  topology.Input
		choice topology.Choice
		want   string
	}{
		"all":     {three(), topology.Choice{}, "cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://10.0.0.3:2380"},
		"without": {three(), topology.Choice{Exclude: []string{"cp2"}}, "cp1=https://10.0.0.1:2380,cp3=https://10.0.0.3:2380"},
		"without names, as etcd 3.5.16 lists those who joined": {
			three(nameless, away(1)),
			topology.Choice{},
			"cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://10.0.0.3:2380",
		},
		"told": {three(), topology.Choice{Members: "cp1=https://10.9.0.1:2380"}, "cp1=https://10.9.0.1:2380"},
		"manifests": {
			three(on(0, topologytest.Destroyed), on(1, topologytest.Destroyed), on(2, topologytest.Destroyed)),
			topology.Choice{},
			"cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380,cp3=https://10.0.0.3:2380",
		},
	} {
		if got := newPlane(t, tc.input, tc.choice).InitialCluster(); got != tc.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestChoice checks that an invalid choice is refused.
func TestChoice(t *testing.T) {
	t.Parallel()
	for _, choice := range []topology.Choice{{Exclude: []string{"cp9"}}, {Members: "cp1"}, {Members: "cp1=10.0.0.1"}, {Members: ","}} {
		if _, err := topology.New(three(), choice); !errors.Is(err, topology.ErrChoice) {
			t.Errorf("%+v: %v", choice, err)
		}
	}
}

// TestExcludedServes checks that a node with a running API server cannot be left out. It would serve
// old data next to the new cluster (I7).
func TestExcludedServes(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		input topology.Input
		want  error
	}{
		"it serves":                    {three(), topology.ErrDisagree},
		"it does not":                  {three(on(1, topologytest.Leaderless)), nil},
		"nothing is heard":             {three(away(1)), nil},
		"its containers are not known": {three(on(1, topologytest.Leaderless), on(1, facts()["its containers"])), topology.ErrDisagree},
		"its data are not known":       {three(on(1, facts()["its data directory"])), topology.ErrDisagree},
		"another one does so":          {three(on(1, topologytest.Leaderless), on(2, topologytest.Leaderless)), nil},
	} {
		c, err := topology.New(tc.input, topology.Choice{Exclude: []string{"cp2"}})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Check(); !errors.Is(err, tc.want) {
			t.Errorf("%s: error %v, want %v", name, err, tc.want)
		}
	}
}

// TestUnits checks that an etcd in systemd units on the nodes is not reported as external, even if
// kubeadm's configuration calls it external.
func TestUnits(t *testing.T) {
	t.Parallel()
	c := newPlane(t, three(topologytest.InUnits), topology.Choice{})
	if urls := c.External(); len(urls) > 0 || c.Verdict.State != topology.StateHealthy {
		t.Errorf("%v, %+v", urls, c.Verdict)
	}
	off := func(more func(*topology.Input)) *topology.ControlPlane {
		return newPlane(t, three(topologytest.InUnits, func(input *topology.Input) {
			input.Answers[0].Host = "cp1"
			input.Answers[1] = topology.Answer{Host: "cp2", Err: errors.New("no route to host")}
			more(input)
		}), topology.Choice{})
	}
	for name, c := range map[string]*topology.ControlPlane{
		"all":        c,
		"one is off": off(func(*topology.Input) {}),
		"two are off": off(func(input *topology.Input) {
			input.Answers[2], input.Kubernetes = topology.Answer{Host: "cp3", Err: errors.New("no route to host")}, nil
		}),
	} {
		for i, n := range c.Nodes {
			if want := fmt.Sprintf("%d", i+1); len(c.Nodes) != 3 || n.Name != "cp"+want || n.Member == nil || n.Member.Name != "etcd"+want {
				t.Errorf("%s: %s has member %+v", name, n.Name, n.Member)
			}
		}
	}
	if err := c.Check(); err != nil {
		t.Error(err)
	}

	misled := newPlane(t, three(topologytest.InUnits, func(input *topology.Input) { input.Answers[1].Report.Data.InUse = false }), topology.Choice{})
	if !slices.ContainsFunc(misled.Findings, func(f topology.Finding) bool {
		return f.Node == "cp2" && strings.Contains(f.Message, "etcd.service will look for its data") && f.Command == "systemctl cat etcd.service"
	}) {
		t.Errorf("its unit names another directory: %+v", misled.Findings)
	}
}

// TestClone checks that a finding distinguishes two machines with the same name and data, and that its hint works.
func TestClone(t *testing.T) {
	t.Parallel()
	input := func() topology.Input {
		in := topologytest.Input("cp1")
		in.Answers = append(in.Answers, topology.Answer{Host: "10.0.0.9", Report: topologytest.Input("cp1").Answers[0].Report})
		topologytest.Stopped(in.Answers[1].Report, 4, 900)
		return in
	}
	if err := newPlane(t, input(), topology.Choice{}).Check(); err == nil || !strings.Contains(err.Error(), "10.0.0.1 and 10.0.0.9 have the data of the same member") {
		t.Error(err)
	}
	if c := newPlane(t, input(), topology.Choice{Exclude: []string{"10.0.0.9"}}); c.Node("10.0.0.1").Excluded || !c.Node("10.0.0.9").Excluded {
		t.Errorf("%+v", c.Nodes)
	}
}
