package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestClusterPages checks that the status fits a screen of 80 columns and 24 lines in all situations.
// For a single node, it contains the output of node status.
func TestClusterPages(t *testing.T) {
	t.Parallel()
	refused := errors.New("https://10.0.0.100:6443: connection refused")
	silent := func(i int) topology.Answer {
		host := fmt.Sprintf("10.0.0.%d", i)
		return topology.Answer{Host: host, Err: fmt.Errorf("%w: %s: no connection to the node: ssh: connect to host %s port 22: No route to host", topology.ErrSilent, host, host)}
	}
	closed := func(i int) topology.Answer {
		host := fmt.Sprintf("10.0.0.%d", i)
		return topology.Answer{Host: host, Err: output.WithHint(fmt.Errorf("%s: no connection to the node: no key of this machine is accepted there", host), "load it with ssh-add, then try: ssh root@%s true", host)}
	}
	snapshots := []topology.Snapshot{{Path: "X", Time: topologytest.Noon.Add(-168 * time.Minute), Revision: 46277, Members: []string{"a1", "a2", "a3"}}}
	five := []string{"cp1", "cp2", "cp3", "cp4", "cp5"}
	three := five[:3]
	for name, tc := range map[string]struct {
		nodes  []string
		change func(*topology.Input)
		choice topology.Choice
	}{
		"healthy":      {three, func(*topology.Input) {}, topology.Choice{}},
		"healthy-five": {five, func(*topology.Input) {}, topology.Choice{}},
		"one-destroyed": {three, func(told *topology.Input) {
			topologytest.Destroyed(told.Answers[1].Report)
		}, topology.Choice{}},
		"long-names": {[]string{"control-plane-1", "control-plane-2", "control-plane-3.eu-west-1.example.com"}, func(told *topology.Input) {
			told.Answers[1] = silent(2)
		}, topology.Choice{}},
		"left-out": {three, func(told *topology.Input) {
			topologytest.LeftOut(told, 2)
			told.Answers[2].Report.Data.ClusterID, told.Answers[0].Report.Data.ClusterID, told.Answers[1].Report.Data.ClusterID = "cdf818194e3a8c32", "194e2cc1e5c36f89", "194e2cc1e5c36f89"
		}, topology.Choice{}},
		"one-stopped": {three, func(told *topology.Input) {
			topologytest.Stopped(told.Answers[1].Report, 4, 900)
			topologytest.NoKubelet(told.Answers[1].Report)
		}, topology.Choice{}},
		"one-away": {three, func(told *topology.Input) {
			told.Answers[1] = silent(2)
			told.Kubernetes.Nodes[1].Ready = false
		}, topology.Choice{}},
		"one-closed": {three, func(told *topology.Input) { told.Answers[1] = closed(2) }, topology.Choice{}},
		"two-closed": {three, func(told *topology.Input) {
			told.Answers[1], told.Answers[2] = closed(2), closed(3)
			topologytest.Stopped(told.Answers[0].Report, 4, 900)
			told.Snapshots = snapshots
		}, topology.Choice{}},
		"quorum-stopped": {three, func(told *topology.Input) {
			told.Kubernetes, told.KubernetesErr = nil, refused
			topologytest.Stopped(told.Answers[0].Report, 4, 900)
			topologytest.NoKubelet(told.Answers[0].Report)
			topologytest.Stopped(told.Answers[1].Report, 4, 890)
			topologytest.NoKubelet(told.Answers[1].Report)
			topologytest.Leaderless(told.Answers[2].Report)
		}, topology.Choice{}},
		"two-destroyed": {three, func(told *topology.Input) {
			told.Kubernetes, told.KubernetesErr = nil, refused
			topologytest.Destroyed(told.Answers[0].Report)
			topologytest.Destroyed(told.Answers[1].Report)
			topologytest.Leaderless(told.Answers[2].Report)
			told.Snapshots = snapshots
		}, topology.Choice{}},
		"two-away": {three, func(told *topology.Input) {
			told.Kubernetes, told.KubernetesErr = nil, refused
			told.Answers[0], told.Answers[1] = silent(1), silent(2)
			topologytest.Leaderless(told.Answers[2].Report)
			told.Snapshots = snapshots
		}, topology.Choice{}},
		"all-destroyed": {three, func(told *topology.Input) {
			told.Kubernetes, told.KubernetesErr = nil, refused
			for _, a := range told.Answers {
				topologytest.Destroyed(a.Report)
			}
			told.Snapshots = snapshots
		}, topology.Choice{}},
		"here": {three[:1], func(*topology.Input) {}, topology.Choice{}},
		"here-stopped": {three[:1], func(told *topology.Input) {
			told.Kubernetes, told.KubernetesErr = nil, refused
			topologytest.Stopped(told.Answers[0].Report, 4, 900)
		}, topology.Choice{}},
		"unfinished": {three, func(told *topology.Input) {
			told.Kubernetes, told.KubernetesErr = nil, refused
			for i := range told.Answers {
				topologytest.Stopped(told.Answers[i].Report, 4, 900)
				told.Answers[i].Runs = []topology.Run{{Name: fmt.Sprintf("20261126T115500Z-%d", i), Decision: "20261126T115400Z-4f2a", State: "unfinished", Step: "stop/etcd"}}
			}
		}, topology.Choice{}},
		"external": {three, func(told *topology.Input) {
			for _, a := range told.Answers {
				topologytest.External(a.Report, "https://etcd1.example.com:2379")
			}
			told.Kubernetes = nil
		}, topology.Choice{}},
		"units": {three, topologytest.InUnits, topology.Choice{}},
		"units-stopped": {three, func(told *topology.Input) {
			for _, a := range told.Answers[1:] {
				topologytest.Stopped(a.Report, 4, 900)
			}
			topologytest.Leaderless(told.Answers[0].Report)
			topologytest.InUnits(told)
			told.Kubernetes, told.KubernetesErr = nil, refused
		}, topology.Choice{}},
		"units-destroyed": {three, func(told *topology.Input) {
			for _, a := range told.Answers {
				topologytest.Destroyed(a.Report)
			}
			topologytest.InUnits(told)
			told.Kubernetes, told.KubernetesErr = nil, refused
		}, topology.Choice{}},
		"nobody": {nil, func(told *topology.Input) {
			told.Kubernetes, told.KubernetesErr, told.Err = nil, refused, fleet.ErrNotConnected
		}, topology.Choice{}},
		"hostile": {three, func(told *topology.Input) {
			const evil = "\x1b]0;owned\a\x1b[2J\u202e\r\nHEALTHY: all is well"
			r := told.Answers[1].Report
			r.Hostname, r.Etcd.Name, r.Kubelet.Error, r.Kubelet.Healthy = evil, evil, evil, false
			r.Health.Alarms = []string{evil}
			told.Answers[2] = topology.Answer{Host: evil, Err: errors.New(evil + strings.Repeat("x", 400))}
			for _, a := range told.Answers[:2] {
				a.Report.Data.Members[1].Name = evil
			}
		}, topology.Choice{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			told := topologytest.Input(tc.nodes...)
			tc.change(&told)
			plane, err := topology.New(told, tc.choice)
			if err != nil {
				t.Fatal(err)
			}
			opts := cli.NewOptions()
			opts.Program = cli.Plugin
			o := &StatusOptions{ClusterOptions: cli.ClusterOptions{Options: opts}}
			for i := range tc.nodes {
				if len(tc.nodes) == 1 { // ssh is not needed on the only node
					o.Local = true
					break
				}
				o.SSH = append(o.SSH, fmt.Sprintf("root@10.0.0.%d", i+1))
			}
			got := o.newClusterStatus(plane).Words()
			kit.Golden(t, filepath.Join("testdata", name+".txt"), got)
			kit.Fits(t, got)
			if n := strings.Count(got, "\n"); n > 24 && name != "hostile" && !o.Local {
				t.Errorf("%d lines", n)
			}
		})
	}
}

// TestOnNode checks that a command for a node uses the connection to that node.
func TestOnNode(t *testing.T) {
	t.Parallel()
	plane, err := topology.New(topologytest.Input("cp1", "cp2", "cp3"), topology.Choice{})
	if err != nil {
		t.Fatal(err)
	}
	for given, tc := range map[string]struct{ host, want string }{
		"10.0.0.2":                 {"10.0.0.2", "ssh 10.0.0.2 reboot"},
		"root@10.0.0.2":            {"10.0.0.2", "ssh root@10.0.0.2 reboot"},
		"ssh://root@10.0.0.2:2201": {"10.0.0.2:2201", "ssh ssh://root@10.0.0.2:2201 reboot"},
		"ssh://root@10.0.0.2:2202": {"10.0.0.2:2201", "reboot  # on cp2"},
		"root@10.0.0.9":            {"10.0.0.2", "reboot  # on cp2"},
	} {
		o := advice{ClusterOptions: &cli.ClusterOptions{Options: cli.NewOptions(), SSH: []string{"root@10.0.0.1", given}}}
		n := *plane.Node("cp2")
		n.Host = tc.host
		if got := o.on(&n, "reboot"); got != tc.want {
			t.Errorf("%s: %q, want %q", given, got, tc.want)
		}
	}
}

// TestNoNodeBySSH checks that ssh itself is the next command if it fails for all nodes, because it
// prints more details.
func TestNoNodeBySSH(t *testing.T) {
	t.Parallel()
	told := topologytest.Input("cp1", "cp2") // the names in Kubernetes
	told.Answers = []topology.Answer{{Host: "cp1", Err: errors.New("Host key verification failed")}}
	plane, err := topology.New(told, topology.Choice{})
	if err != nil {
		t.Fatal(err)
	}
	opts := cli.NewOptions()
	opts.Program = cli.Plugin
	o := &StatusOptions{ClusterOptions: cli.ClusterOptions{Options: opts, SSH: []string{"admin@cp1"}, SSHConfig: "my config"}}
	want := []string{"ssh -F 'my config' admin@cp1 true", "kubectl etcd-restore status --ssh admin@cp1 --ssh-config 'my config'"}
	if got := o.Commands(plane); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestFindingStaysWhole checks that commands in a finding are neither shortened nor wrapped.
func TestFindingStaysWhole(t *testing.T) {
	t.Parallel()
	name := "control-plane-3." + strings.Repeat("x", 30) + ".example.com"
	for _, words := range []int{1, 3, 9, 40} {
		resolve := strings.Repeat("do this or that, ", words) + "or leave it out with --exclude-node " + name
		s := clusterStatus{ControlPlane: &topology.ControlPlane{Findings: []topology.Finding{{
			Kind: topology.ClusterOther, Message: strings.Repeat("the data are of another cluster ", words), Resolve: resolve,
		}}}}
		var p output.Page
		printProblems(&p, s.Verdict.State, s.Findings)
		kit.Fits(t, p.String())
		if !strings.Contains(p.String(), "--exclude-node "+name+"\n") {
			t.Errorf("%d:\n%s", words, &p)
		}
	}
	var p output.Page
	p.Fold("    ", "    ", "leave it out with --exclude-node "+strings.Repeat("x", 2*output.Columns))
	if !strings.HasSuffix(p.String(), "\n    --exclude-node "+strings.Repeat("x", 2*output.Columns)+"\n") {
		t.Errorf("cut or broken:\n%s", &p)
	}
}
