package topology_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestVerdict checks the verdict for each kind of failure, and their priority.
func TestVerdict(t *testing.T) {
	t.Parallel()
	snapshot := func(input *topology.Input) {
		input.Snapshots = []topology.Snapshot{{Path: "X", Time: topologytest.Noon.Add(-168 * 60e9), Revision: 46277, Members: []string{"a1"}}}
	}
	for name, tc := range map[string]struct {
		input topology.Input
		state string
		text  string
		steps []string
	}{
		"healthy":       {three(), topology.StateHealthy, "3 of 3 members healthy.", []string{"save"}},
		"API down only": {three(apiDown, on(0, func(r *topology.Report) { r.APIServer.Ready = new(true) })), topology.StateHealthy, "3 of 3 members healthy.", []string{"save"}},
		"API silent": {
			three(apiMute), topology.StateUnknown, "No API server has answered, so it is not known whether Kubernetes works. 3 of 3 members healthy.",
			[]string{"shell cp1 tail -n 30 /var/log/pods/kube-system_*/kube-apiserver/*.log || journalctl -u kubelet -n 50", "status"},
		},
		"healthy, with a snapshot": {
			three(snapshot), topology.StateHealthy, "3 of 3 members healthy. Snapshot X from 09:12 would lose 1,934 revisions.",
			[]string{"save"},
		},
		"healthy, with a snapshot whose revision was raised": {
			three(snapshot, func(input *topology.Input) { input.Snapshots[0].RaisedTo = 1e15 }),
			topology.StateHealthy, "Snapshot X from 09:12 would lose 1,934 revisions.", nil,
		},
		"healthy, restored from such a snapshot": {
			three(snapshot, func(input *topology.Input) { input.Snapshots[0].RaisedTo = 48_000 }),
			topology.StateHealthy, "Snapshot X from 09:12 would lose 211 revisions.", nil,
		},
		"healthy, restored from another one": {
			three(snapshot, func(input *topology.Input) { input.Answers[0].Report.Data.Revision = 1e15 }),
			topology.StateHealthy, "a restore has raised the revision since then", nil,
		},
		"one without data": {
			three(on(1, topologytest.Destroyed)), topology.StateDegraded, "etcd on cp2 has no data; replace cp2. 2 of 3 members healthy: no restore needed.",
			[]string{"rejoin cp2"},
		},
		"one damaged": {
			three(on(1, topologytest.Damaged)), topology.StateDegraded, "etcd on cp2 has damaged data; replace cp2. 2 of 3 members healthy: no restore needed.",
			[]string{"rejoin cp2"},
		},
		"one stopped, with its kubelet": {
			three(on(1, stopped(4, 900), topologytest.NoKubelet)), topology.StateDegraded, "On cp2, the kubelet is not running; its data is intact.",
			[]string{"start kubelet cp2"},
		},
		"one that fails to start": {
			three(on(1, stopped(4, 900))), topology.StateDegraded, "On cp2, etcd is not running",
			[]string{"start etcd cp2", "status"},
		},
		"one hangs": {
			three(on(1, func(r *topology.Report) {
				r.Health = topology.Health{Error: "deadline exceeded", Reason: reason.NoAnswer}
			})), topology.StateDegraded, "etcd on cp2 is running, but does not answer",
			[]string{
				"restart cp2 etcd",
				"shell cp2 tail -n 30 /var/log/pods/kube-system_*/etcd/*.log || journalctl -u kubelet -n 50",
			},
		},
		"left out by a restore, and back": {
			three(leftOut), topology.StateDegraded, "cp3 is not a member: bring it back with rejoin. 2 of 2 members healthy: no restore needed.",
			[]string{"rejoin cp3"},
		},
		"left out by a restore, and back without its kubelet": {
			three(leftOut, on(2, topologytest.NoKubelet)), topology.StateDegraded, "bring it back with rejoin.",
			[]string{"recover"},
		},
		"left out by a restore, and another one is lost": {
			func() topology.Input {
				input := topologytest.Input("cp1", "cp2", "cp4", "cp3")
				topologytest.LeftOut(&input, 3)
				topologytest.Destroyed(input.Answers[1].Report)
				return input
			}(), topology.StateDegraded, "etcd on cp2 has no data; replace cp2. cp3 is not a member: bring it back with rejoin. 2 of 3 members healthy: no restore needed.",
			[]string{"rejoin cp2", "rejoin cp3"},
		},
		"no member, and no etcd": {
			three(leftOut, on(2, func(r *topology.Report) { topologytest.External(r) })), topology.StateDegraded,
			"Manual action required: ",
			[]string{"save"},
		},
		"kubeadm's configuration has the directory before a restore": {
			three(func(input *topology.Input) { input.Kubernetes.DataDir = "/var/lib/etcd-restored-20200101T000000Z-aaaa" }), topology.StateDegraded, "kubeadm-config has the etcd data directory",
			[]string{"publish data directory cp1"},
		},
		"one node has the directory of a restore, and the others that of kubeadm's configuration": {
			three(on(1, func(r *topology.Report) { r.Data.Path = "/var/lib/etcd-restored-20200101T000000Z-aaaa" })), topology.StateDegraded, "kubeadm-config has the etcd data directory",
			[]string{"rejoin cp2"},
		},
		"one of two has it, and nothing goes on without the other": {
			func() topology.Input {
				input := topologytest.Input("cp1", "cp2")
				on(1, func(r *topology.Report) { r.Data.Path = "/var/lib/etcd-restored-20200101T000000Z-aaaa" })(&input)
				return input
			}(), topology.StateDegraded, "kubeadm-config has the etcd data directory",
			[]string{"task join another control-plane node first, so that rejoin can move the data of cp2"},
		},
		"a patch of kubeadm has another directory": {
			three(func(input *topology.Input) { input.Kubernetes.DataDir = "/srv/etcd" }), topology.StateHealthy, "3 of 3 members healthy.",
			[]string{"save"},
		},
		"kubelet down": {
			three(on(1, topologytest.NoKubelet)), topology.StateDegraded, "On cp2, the kubelet is not running. 3 of 3 members healthy: no restore needed.",
			[]string{"start kubelet cp2", "status"},
		},
		"two stopped nodes bring it back": {
			three(apiDown, on(0, stopped(4, 900), topologytest.NoKubelet), on(1, stopped(4, 890), topologytest.NoKubelet), on(2, topologytest.Leaderless)),
			topology.StateDown, "On cp1 and cp2, the kubelet is not running. 1 of 3 members running: quorum lost. Their data is intact, so no restore is needed.",
			[]string{"start kubelet cp1", "start kubelet cp2", "wait"},
		},
		"two that are away may bring it back": {
			three(apiDown, away(0), away(1), on(2, topologytest.Leaderless)), topology.StateUnknown,
			"cp1 and cp2 do not answer: power them on, if they are off.",
			[]string{
				"task power on cp1 and cp2 with their old disks, if they are off, then",
				"status",
				"task only if cp1 and cp2 are gone permanently, with their disks",
				"save",
				"leave out",
			},
		},
		"a majority of logs, that fail to start": {
			three(apiDown, on(0, stopped(4, 890), topologytest.Panicking), on(1, topologytest.Destroyed), on(2, stopped(4, 900)), snapshot), topology.StateDown,
			"cp3 has revision 48211, and save can recover all writes from the data on cp3 and cp1. Snapshot X from 09:12 would lose 1,934 revisions.", nil,
		},
		"a later term wins over a longer log": {
			three(apiDown, on(0, stopped(5, 890), topologytest.Panicking), on(1, topologytest.Destroyed), on(2, stopped(4, 900), committed(880))), topology.StateDown,
			"save can recover all writes from the data on cp1 and cp3", nil,
		},
		"a log that ends before what it knows is committed has no vote": {
			three(apiDown, on(0, stopped(5, 890), func(r *topology.Report) { r.Data.Log.Commit = 891 }), on(1, topologytest.Destroyed), on(2, stopped(4, 900))),
			topology.StateDown, "cp3 has revision 48211, but the data on cp3 may lack writes that only cp1 and cp2 had", nil,
		},
		"one left": {
			three(apiDown, on(0, topologytest.Destroyed), on(1, topologytest.Destroyed), on(2, topologytest.Leaderless)), topology.StateDown,
			"1 of 3 members running: quorum lost. cp3 has revision 48211, but the data on cp3 may lack writes that only cp1 and cp2 had.",
			[]string{"save", "plan"},
		},
		"one left, without the kubelet, which a restore starts": {
			three(apiDown, on(0, topologytest.Destroyed), on(1, topologytest.Destroyed), on(2, stopped(4, 900), func(r *topology.Report) { r.Kubelet.Running = false })),
			topology.StateDown, "the data on cp3 may lack writes",
			[]string{"save", "plan"},
		},
		"one damaged left": {
			three(apiDown, on(0, topologytest.Destroyed), on(1, topologytest.Destroyed), on(2, topologytest.Damaged)), topology.StateDown,
			"but its data is damaged: save can recover the readable part", nil,
		},
		"none left": {
			three(apiDown, on(0, topologytest.Destroyed), on(1, topologytest.Destroyed), on(2, topologytest.Destroyed), snapshot), topology.StateDown,
			"No member has readable data. Snapshot X from 09:12 has revision 46277: no node has data to compare it with.",
			[]string{"plan X"},
		},
		"all run, none leads": {
			three(apiDown, on(0, topologytest.Leaderless), on(1, topologytest.Leaderless), on(2, topologytest.Leaderless)), topology.StateDown,
			"3 of 3 members are running without a leader", nil,
		},
		"two leaders are no quorum of four": {
			func() topology.Input {
				input := topologytest.Input("cp1", "cp2", "cp3", "cp4")
				input.Answers[2].Report.Health.Leader, input.Answers[3].Report.Health.Leader = "a3", "a3"
				return input
			}(), topology.StateDown, "4 of 4 members are running without a leader", nil,
		},
		"a learner that serves does not count": {
			three(func(input *topology.Input) {
				for _, a := range input.Answers {
					for _, i := range []int{1, 2} {
						a.Report.Data.Members[i].Learner = true
					}
				}
			}), topology.StateDegraded, "1 of 1 members healthy", nil,
		},
		"a copy of etcd's manifest on every node": { // recover waits for each member, because two moved copies would end the quorum
			three(on(0, copiedManifest), on(1, copiedManifest), on(2, copiedManifest)), topology.StateDegraded, "",
			[]string{"move stray cp1 etcd.yaml.bak", "move stray cp2 etcd.yaml.bak"},
		},
		"unfinished on its way back": {
			three(func(input *topology.Input) {
				input.Answers[1].Runs = []topology.Run{{Name: "20261126T115500Z-1", Decision: "D", State: "going back"}}
			}), topology.StateUnfinished, "finish the rollback", []string{"rollback D"},
		},
		"unfinished before anything was stopped": {
			three(func(input *topology.Input) {
				input.Answers[0].Runs = []topology.Run{{Name: "20261126T115500Z-1", Decision: "D", State: "unfinished", Step: "stage/data"}}
				input.Answers[1].Runs = []topology.Run{{Name: "20261126T115500Z-2", Decision: "D", State: "unfinished", Step: "stage/go"}}
			}), topology.StateUnfinished, "No data was replaced yet", []string{"rollback D"},
		},
		"damaged": {
			three(func(input *topology.Input) {
				input.Answers[1].Runs = []topology.Run{{Name: "20261126T115500Z-1", State: "damaged"}}
			}), topology.StateUnfinished, "cannot be read", []string{
				"shell cp2 ls -lR /var/lib/etcd-restore/20261126T115500Z-1",
				"shell cp2 mv -n /var/lib/etcd-restore/20261126T115500Z-1 /root/",
			},
		},
		"committed on one node": {
			three(func(input *topology.Input) {
				input.Answers[0].Runs = []topology.Run{{Name: "20261126T115500Z-1", Decision: "D", State: "unfinished"}}
				input.Answers[1].Runs = []topology.Run{{Name: "20261126T115500Z-2", Decision: "D", State: "unfinished", Committed: true}}
			}), topology.StateUnfinished, "no longer be rolled back", []string{"resume D"},
		},
		"at work": {
			three(func(input *topology.Input) {
				input.Answers[1].Runs = []topology.Run{{Name: "20261126T115500Z-1", State: "unfinished", Busy: true}}
			}), topology.StateUnfinished, "is in progress on cp2", []string{"resume 20261126T115500Z-1"},
		},
		"cut off on one node": {
			three(func(input *topology.Input) {
				input.Answers[0].Runs = []topology.Run{{Name: "20261126T115500Z-1", Decision: "D", State: "unfinished", Step: "start/commit"}}
				input.Answers[1].Runs = []topology.Run{{Name: "20261126T115500Z-2", Decision: "D", State: "unfinished", Step: "start/commit", Busy: true}}
			}), topology.StateUnfinished, "stopped on cp1, at step \"start/commit\", and cp2 waits for it. Finish it, or roll it back.",
			[]string{"resume D", "rollback D"},
		},
		"not root": {
			three(apiDown, on(0, unseen), on(1, unseen), on(2, unseen)), topology.StateUnknown, "--ssh-sudo", nil,
		},
		"all are new": {
			three(apiDown, func(input *topology.Input) {
				for i, a := range input.Answers {
					input.Answers[i] = topology.Answer{Host: a.Host, Err: topology.ErrBare}
				}
			}), topology.StateUnknown, "have no control plane",
			[]string{"task if all control-plane machines are lost", "rebuild"},
		},
		"nobody": {topology.Input{Time: topologytest.Noon, Err: errors.New("no way")}, topology.StateUnknown, "No node answered: no way.", nil},
		"snapshot of another cluster": {
			three(func(input *topology.Input) {
				input.Snapshots = []topology.Snapshot{{Path: "X", Time: topologytest.Noon, Revision: 1, Members: []string{"ffff"}}}
			}, apiDown, on(0, topologytest.Destroyed), on(1, topologytest.Destroyed), on(2, topologytest.Leaderless)),
			topology.StateDown, "it is from another cluster, or from before its last restore", nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := verdictOf(newPlane(t, tc.input, topology.Choice{}))
			if v.State != tc.state || !strings.Contains(v.Message, tc.text) {
				t.Errorf("%s: %s", v.State, v.Message)
			}
			if tc.steps != nil && !slices.Equal(words(v.Steps), tc.steps) {
				t.Errorf("steps %q", words(v.Steps))
			}
		})
	}
}

// TestInTheMiddle checks that the state of a node during a restore is not reported as a problem.
func TestInTheMiddle(t *testing.T) {
	t.Parallel()
	input := three(leftOut)
	input.Answers[2].Runs = []topology.Run{{Name: "20261126T115500Z-1", State: "unfinished", Busy: true, Step: "start/etcd"}}
	c := newPlane(t, input, topology.Choice{})
	if len(c.Findings) > 0 || c.Verdict.State != topology.StateUnfinished {
		t.Errorf("%s: %+v", c.Verdict.State, c.Findings)
	}
}
