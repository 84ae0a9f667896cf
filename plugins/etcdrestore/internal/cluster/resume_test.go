package cluster

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
)

// TestRunOfOneNode checks that resume and rollback do not treat a rejoin, or a part of a rebuild, as a restore: its
// node does not know the signals of a restore, and the other nodes do not take part.
func TestRunOfOneNode(t *testing.T) {
	t.Parallel()
	const restored, id, name, unfinished = "20261126T120000Z-4f2a", "20261127T120000Z-aaaa", "20261127T120001Z-aaaaaa", "unfinished"
	const complete, back = string(journal.Complete), string(journal.RolledBack)
	for _, kind := range []string{noderejoin.Kind, noderebuild.Kind} {
		for _, tc := range []struct {
			verb, run     string
			state, step   string
			committed     bool
			restore       string // state of the restore on the other node
			job           string // command that the node has to run
			ends          string // state after the job
			want          error
			printed, hint string
		}{
			{"resume", "", unfinished, "stage/keep-manifests", false, complete, "resume", complete, nil, "cp3", ""},
			{"resume", "", unfinished, "join/etcd", false, complete, "resume", complete, nil, "cp3", ""},
			{"resume", id, unfinished, "join/etcd", false, complete, "resume", complete, nil, "cp3", ""},
			{"resume", name, unfinished, "join/etcd", false, unfinished, "resume", unfinished, workflow.ErrStuck, "", "then: kubectl etcd-restore re"},
			{"resume", name, unfinished, "join/etcd", false, complete, "resume", back, workflow.ErrRolledBack, "", "run it again"},
			{"resume", id, complete, "post-rejoin/tidy", true, complete, "", complete, nil, "cp3", ""},
			{"rollback", "", unfinished, "join/etcd", false, complete, "rollback", back, nil, "olled back", ""},
			{"rollback", id, unfinished, "verify/ready", true, complete, "", "", workflow.ErrCommitted, "", "resume " + name},
			{"rollback", id, complete, "post-rejoin/tidy", true, complete, "", "", workflow.ErrCommitted, "", "status"},
		} {
			t.Run(strings.Join([]string{kind, tc.verb, tc.run, tc.state, tc.step, tc.ends}, " "), func(t *testing.T) {
				t.Parallel()
				mine := nodeapi.Run{
					Name: name, State: tc.state, Step: tc.step, Committed: tc.committed,
					RunPlan: &nodeapi.RunPlan{Kind: kind, DecisionID: id, Member: "cp3", Members: []string{}, OldData: "/old", NewData: "/new"},
				}
				other := nodeapi.Run{Name: "20261126T120001Z-aaaaaa", State: tc.restore, Committed: true, RunPlan: &nodeapi.RunPlan{Kind: "NodePlan", DecisionID: restored, Member: "cp1", Members: []string{"cp1"}}}
				node := func(name string, r nodeapi.Run) *fleettest.Node {
					return &fleettest.Node{Host: name, Answer: func(args []string) (any, error) {
						switch args[1] {
						case "runs":
							return nodeapi.RunList{Items: []nodeapi.Run{r}}, nil
						case "follow":
							if name == "cp3" {
								r.State = tc.ends
								return nodeapi.Line{State: &r}, nil
							}
						}
						t.Errorf("%s was asked to run %q", name, args)
						return nil, transport.ErrProgram
					}}
				}
				cp1, cp3 := node("cp1", other), node("cp3", mine)
				var out, errOut strings.Builder
				o := &ResumeOptions{ClusterOptions: cli.ClusterOptions{Options: cli.NewOptions(), Streams: cli.Streams{Out: &out, ErrOut: &errOut}}}
				do := resuming()
				if tc.verb == "rollback" {
					do = rollingBack()
				}
				err := o.workOn(t.Context(), cli.Fleet(&o.ClusterOptions, &fleet.Nodes{All: []transport.Node{cp1, cp3}}), tc.run, do)
				if !errors.Is(err, tc.want) || (err == nil) != (tc.want == nil) {
					t.Errorf("got error %v, want %v", err, tc.want)
				}
				var hinted interface{ Hint() string }
				if tc.hint != "" && (!errors.As(err, &hinted) || !strings.Contains(hinted.Hint(), tc.hint)) {
					t.Errorf("the hint of %v does not contain %q", err, tc.hint)
				}
				if text := out.String() + errOut.String(); !strings.Contains(text, tc.printed) {
					t.Errorf("the output does not contain %q:\n%s", tc.printed, text)
				}
				var want []string
				if tc.job != "" {
					want = []string{"node", tc.job, name}
				}
				if len(cp1.Jobs) > 0 || len(cp3.Jobs) != min(1, len(want)) || len(want) > 0 && !slices.Equal(cp3.Jobs[0].Args[:len(want)], want) {
					t.Errorf("jobs %v and %v, want %q on cp3", cp1.Jobs, cp3.Jobs, want)
				}
			})
		}
	}
}

// TestUnfinishedRejoinAndRestore checks that resume does not choose between a rejoin and a restore.
func TestUnfinishedRejoinAndRestore(t *testing.T) {
	t.Parallel()
	node := func(kind, id string) *fleettest.Node {
		r := nodeapi.Run{Name: id + "aa", State: "unfinished", RunPlan: &nodeapi.RunPlan{Kind: kind, DecisionID: id, Member: "cp"}}
		return &fleettest.Node{Host: "cp", Answer: func([]string) (any, error) { return nodeapi.RunList{Items: []nodeapi.Run{r}}, nil }}
	}
	const restore, rejoin = "20261126T120000Z-4f2a", "20261127T120000Z-aaaa"
	nodes := &fleet.Nodes{All: []transport.Node{node("NodePlan", restore), node(noderejoin.Kind, rejoin)}}
	o := &ResumeOptions{ClusterOptions: cli.ClusterOptions{Options: cli.NewOptions(), Streams: cli.Streams{Out: io.Discard, ErrOut: io.Discard}}}
	if err := o.workOn(t.Context(), cli.Fleet(&o.ClusterOptions, nodes), "", resuming()); !errors.Is(err, nodeapi.ErrWhich) || !strings.Contains(err.Error(), restore) || !strings.Contains(err.Error(), rejoin) {
		t.Errorf("got %v", err)
	}
}

// Only a node that was not reached "could not be reached".
func TestMissingText(t *testing.T) {
	t.Parallel()
	all := []transport.Node{&fleettest.Node{Host: "cp1"}, &fleettest.Node{Host: "cp2"}}
	for _, tc := range []struct {
		missing []string
		failed  []fleet.Unreached
		want    string
	}{
		{nil, nil, ""},
		{[]string{"cp2"}, nil, "There is no record of this run ID on cp2"},
		{[]string{"cp2"}, []fleet.Unreached{{Name: "w1"}}, "There is no record of this run ID on cp2"},
		{[]string{"cp2", "cp3"}, []fleet.Unreached{{Name: "cp3"}}, "cp3 could not be reached"},
		{[]string{"etcd2"}, nil, "None of these nodes has a record of this run ID for etcd2"},
	} {
		got := missingText(tc.missing, &fleet.Nodes{All: all, Failed: tc.failed}, "resume")
		if !strings.HasPrefix(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%v, with %d failed: %q", tc.missing, len(tc.failed), got)
		}
	}
}
