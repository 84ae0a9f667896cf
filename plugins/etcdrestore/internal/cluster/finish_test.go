package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/runstate"
	"github.com/etcd-restore/etcd-restore/pkg/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/revision"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/pkg/workflow"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// hand is a node with fixed answers.
type hand struct {
	name   string
	answer func(args []string) (any, error)
	left   []transport.Job
}

func (n *hand) Name() string { return n.name }

func (n *hand) Close() error { return nil }

func (n *hand) Leave(_ context.Context, j transport.Job) error {
	n.left = append(n.left, j)
	return nil
}

func (n *hand) Run(_ context.Context, c transport.Command) error {
	answer, err := n.answer(c.Args)
	if err != nil {
		return err
	}
	if c.Stdout == nil {
		return nil
	}
	if lines, ok := answer.(string); ok {
		_, err = io.WriteString(c.Stdout, lines)
		return err
	}
	return json.NewEncoder(c.Stdout).Encode(answer)
}

// whole returns the facts about a member of a cluster of two, without a restore.
func whole(name, id string) proof.Facts {
	now := time.Now().UTC()
	return proof.Facts{
		Node: name, Time: now, DataDir: "/var/lib/etcd",
		Etcd: proof.Etcd{MemberID: id, ClusterID: "c1", Leader: "a1", Term: 2, Revision: 100, Members: []proof.Member{
			{ID: "a1", Name: "cp1", Clients: []string{"https://10.0.0.1:2379"}}, {ID: "a2", Name: "cp2", Clients: []string{"https://10.0.0.2:2379"}},
		}},
		API: proof.API{
			Revision: 100, DataDir: "/var/lib/etcd", Controllers: []apiserver.Lease{{Name: "kube-scheduler", Renewed: now}},
			Kubelets: []apiserver.Lease{{Name: "cp1", Renewed: now}, {Name: "cp2", Renewed: now}},
			Nodes:    []apiserver.Node{{Name: "cp1", Ready: true}, {Name: "cp2", Ready: true}},
		},
	}
}

// TestCheckNodes checks that all nodes are asked a second time to hash a revision that all of them
// have.
func TestCheckNodes(t *testing.T) {
	t.Parallel()
	node := func(name, id string, revision int64) *hand {
		return &hand{name: name, answer: func(args []string) (any, error) {
			f := whole(name, id)
			f.Etcd.Revision = revision
			if i := slices.Index(args, "--hash-revision"); i >= 0 {
				if args[i+1] != "90" {
					t.Errorf("asked for %s", args[i+1])
				}
				f.Hashes = []proof.Hash{{Member: id, Revision: 90, Hash: 7}}
			}
			return shared.NodeFacts{Facts: f}, nil
		}}
	}
	nodes := &shared.Nodes{All: []transport.Node{node("cp1", "a1", 100), node("cp2", "a2", 90)}}
	report, err := checkNodes(t.Context(), nodes, "", proof.Scope{})
	if err != nil || report.Err() != nil {
		t.Fatalf("%v, %v: %+v", err, report.Err(), report)
	}
	nodes.Failed = []shared.Unreached{{Name: "cp3", Err: errors.New("no route")}}
	report, _ = checkNodes(t.Context(), nodes, "", proof.Scope{Excluded: []string{"cp3"}})
	if err := report.Err(); err != nil {
		t.Errorf("excluded: %v", err)
	}
	report, _ = checkNodes(t.Context(), nodes, "", proof.Scope{})
	if err := report.Err(); !errors.Is(err, proof.ErrUnknown) {
		t.Errorf("not excluded: %v", err)
	}
	if _, err := checkNodes(t.Context(), nodes, "20261126T120000Z-4f2a", proof.Scope{}); !errors.Is(err, journal.ErrNoRun) {
		t.Errorf("a run that nobody knows: %v", err)
	}
	for line := range strings.Lines((shared.CheckReport{Report: report}).Words()) {
		if len(line) > 81 {
			t.Errorf("wide: %q", line)
		}
	}
}

// TestRejoinArguments checks that endpoints, cluster and directory come from the serving nodes. If
// there are two clusters, the user has to choose.
func TestRejoinArguments(t *testing.T) {
	t.Parallel()
	o := &RejoinOptions{ClusterOptions: &shared.ClusterOptions{Options: shared.NewOptions()}, Sync: time.Minute}
	dead := proof.Facts{Node: "cp4", Etcd: proof.Etcd{Error: "refused"}}
	args, err := o.arguments([]proof.Facts{dead, whole("cp1", "a1"), whole("cp2", "a2")})
	want := "node rejoin --endpoints https://10.0.0.1:2379,https://10.0.0.2:2379 --cluster-id c1 --sync-timeout=1m0s --others-data-dir /var/lib/etcd"
	if err != nil || strings.Join(args, " ") != want {
		t.Errorf("%q, %v", args, err)
	}
	other := whole("cp2", "a2")
	other.Etcd.ClusterID = "c2"
	two := []proof.Facts{whole("cp1", "a1"), other}
	if _, err := o.arguments(two); !errors.Is(err, noderejoin.ErrCluster) {
		t.Errorf("two clusters: %v", err)
	}
	o.ClusterID = "c2"
	if args, err := o.arguments(two); err != nil || !slices.Contains(args, "https://10.0.0.2:2379") {
		t.Errorf("%q, %v", args, err)
	}
	if _, err := o.arguments([]proof.Facts{dead}); !errors.Is(err, noderejoin.ErrCluster) {
		t.Errorf("nobody serves: %v", err)
	}
}

// TestLeftOutByHost checks that excluded nodes are also recognized by their host. Otherwise the check
// after a restore would fail.
func TestLeftOutByHost(t *testing.T) {
	t.Parallel()
	told := topologytest.Input("cp1", "cp2")
	told.Answers[1] = topology.Answer{Host: "10.0.0.2", Err: errors.New("No route to host")}
	plane, err := topology.New(told, topology.Choice{})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := withHosts(plane, []string{"cp2"}), []string{"cp2", "10.0.0.2"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestRejoinAwaitsTheKubelet checks that rejoin waits for a machine that is still booting.
func TestRejoinAwaitsTheKubelet(t *testing.T) {
	t.Parallel()
	for boots, want := range map[time.Duration]time.Duration{0: 0, 10 * time.Second: 10 * time.Second, time.Hour: bootTime} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			n := &hand{name: "cp3", answer: func([]string) (any, error) {
				return toldStatus{Report: topology.Report{Kubelet: topology.Kubelet{Running: time.Since(begun) >= boots}}}, nil
			}}
			o := &RejoinOptions{ClusterOptions: &shared.ClusterOptions{Options: shared.NewOptions(), Streams: shared.Streams{ErrOut: io.Discard}}}
			o.awaitKubelet(t.Context(), n)
			if took := time.Since(begun); took != want {
				t.Errorf("the kubelet starts after %s, and it waited %s", boots, took)
			}
		})
	}
}

// TestRejoinFollow checks that a run is followed after a lost connection, and that its result is
// reported.
func TestRejoinFollow(t *testing.T) {
	t.Parallel()
	first := `{"record":{"seq":1,"event":"created"}}` + "\n" + `{"record":{"seq":2,"event":"intent","step":"join/etcd"}}` + "\n"
	for state, want := range map[string]error{"complete": nil, "rolled back": workflow.ErrRolledBack, "unfinished": workflow.ErrStuck} {
		var out, progress strings.Builder
		o := &RejoinOptions{ClusterOptions: &shared.ClusterOptions{Options: shared.NewOptions()}, Sync: time.Minute}
		o.Streams.Out, o.Streams.ErrOut = &out, &progress
		asked := 0
		n := &hand{name: "cp3", answer: func([]string) (any, error) {
			if asked++; asked == 1 {
				return nil, transport.ErrConnection
			}
			return first + `{"record":{"seq":3,"event":"done","step":"join/etcd"}}` + "\n" +
				`{"state":{"name":"r","state":"` + state + `","kind":"RejoinPlan","decisionID":"d","member":"cp3","clusterID":"c1","oldDataDir":"/old","newDataDir":"/new"}}` + "\n", nil
		}}
		if err := o.follow(t.Context(), n, "cp3", "d"); !errors.Is(err, want) || want == nil && err != nil {
			t.Errorf("%s: %v", state, err)
		}
		if asked != 2 || strings.Count(progress.String(), "join/etcd") != 1 {
			t.Errorf("%s: asked %d times: %s", state, asked, progress.String())
		}
		if want == nil && !strings.Contains(out.String(), "/new") {
			t.Errorf("%s", out.String())
		}
	}
}

// TestIncident checks that the report contains the events of all nodes in order, the loss and the
// downtime. No text can break its tables.
func TestIncident(t *testing.T) {
	t.Parallel()
	at := func(s int) time.Time { return topologytest.Noon.Add(time.Duration(s) * time.Second) }
	node := func(name string, from int) *hand {
		return &hand{name: "root@" + name, answer: func([]string) (any, error) {
			s := journal.Summary{Name: "20261126T120000Z-aaaaaa", Records: []journal.Record{
				{Time: at(from), Event: journal.Intent, Step: "stop/manifests"},
				{Time: at(from + 1), Event: journal.Done, Step: "stop/manifests"},
				{Time: at(from + 20), Event: journal.Failed, Step: "verify/ready", Error: "no | answer\n\x1b[2J"},
				{Time: at(from + 30), Event: journal.Done, Step: "verify/ready"},
			}, State: journal.State{Outcome: journal.Complete}}
			report := shared.NewRunReport(s, false)
			report.Plan = &runstate.Plan{Member: name, OldData: "/var/lib/etcd"}
			report.Decision = &noderestore.Decision{
				ID: "d", Snapshot: noderestore.Snapshot{Path: "/root/snap.db"}, InitialCluster: "cp1=https://10.0.0.1:2380",
				Proof: revision.Proof{Snapshot: 90, Highest: 100}, Old: []noderestore.Voter{{ID: "a1", Name: "cp1"}},
			}
			return report, nil
		}}
	}
	stranger := &hand{name: "cp3", answer: func([]string) (any, error) {
		return nil, &transport.ExitError{Node: "cp3", Code: 2, Message: "no such run"}
	}}
	r := restoreReport{Run: "d", Time: topologytest.Noon}
	if err := r.ask(t.Context(), &shared.Nodes{All: []transport.Node{node("cp1", 0), node("cp2", 4), stranger}}); err != nil {
		t.Fatal(err)
	}
	text := r.Words()
	for _, want := range []string{
		"No API server on these nodes was serving from 12:00:04 to 12:00:30: **26s**.", "| cp1 | complete |", "10 revisions after the snapshot",
		"No data from cp3: no such run", `no \| answer`, "node save old.db --old-data-of 20261126T120000Z-aaaaaa  # on cp1\nsudo kubectl etcd-restore diff old.db --live ", "| stop | 1s | 1s |",
		"| 12:00:01.000 | cp1 | stop/manifests | done |\n| 12:00:04.000 | cp2 | stop/manifests | started |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("it does not say %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "\x1b") {
		t.Error("it moves the cursor")
	}
	if err := (&restoreReport{Run: "d"}).ask(t.Context(), &shared.Nodes{All: []transport.Node{stranger}}); err == nil {
		t.Error("nobody knows the run, and that is well")
	}
}

// TestReportedPhases checks the order of the phases in a report, with journals of hosts with an etcd and without one, and
// of a rejoin.
func TestReportedPhases(t *testing.T) {
	t.Parallel()
	client := slices.DeleteFunc(noderestore.Steps(), func(step string) bool {
		return slices.Contains([]string{"stage/data", "stop/others", "start/etcd"}, step) || strings.HasPrefix(step, "cutover/")
	})
	restore := []string{"stage", "stop", "cutover", "start", "verify", "post-restore"}
	for name, tc := range map[string]struct {
		steps [][]string // of each host
		want  []string
	}{
		"without an etcd first": {[][]string{client, noderestore.Steps()}, restore},
		"with an etcd first":    {[][]string{noderestore.Steps(), client}, restore},
		"only without an etcd":  {[][]string{client}, slices.Delete(slices.Clone(restore), 2, 3)},
		"stopped":               {[][]string{client[:2], noderestore.Steps()[:3]}, restore[:1]},
		"rejoin":                {[][]string{noderejoin.Steps()}, []string{"stage", "stop", "join", "start", "verify", "post-rejoin"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var r restoreReport
			for _, steps := range tc.steps {
				dir := filepath.Join(t.TempDir(), "runs")
				folder, err := journal.Open(dir, journal.Options{})
				kit.Must(t, err)
				defer folder.Close()
				run, err := folder.Create([]byte("{}"))
				kit.Must(t, err)
				defer run.Close()
				for _, step := range steps {
					kit.Must(t, run.Intent(step), run.Done(step))
				}
				runs, err := journal.List(dir)
				kit.Must(t, err)
				r.Nodes = append(r.Nodes, reportedNode{"cp", shared.NewRunReport(runs[0], false)})
			}
			var m markdown
			r.durations(&m)
			var got []string
			for line := range strings.Lines(m.String()) {
				if cells := strings.Split(line, " | "); len(cells) > 1 && strings.Contains(line, "s |") {
					got = append(got, strings.TrimPrefix(cells[0], "| "))
				}
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("got %q, want %q:\n%s", got, tc.want, m.String())
			}
		})
	}
}

// TestLastRestore checks that the default is the last restore, not a later rejoin or the last run of a
// single node.
func TestLastRestore(t *testing.T) {
	t.Parallel()
	node := func(ids ...string) *hand {
		return &hand{name: "cp", answer: func([]string) (any, error) {
			l := shared.RunList{}
			for _, id := range ids {
				kind, id, _ := strings.Cut(id, " ")
				l.Items = append(l.Items, runstate.Run{Name: id, Plan: &runstate.Plan{Kind: kind, DecisionID: id}})
			}
			return l, nil
		}}
	}
	silent := &hand{name: "cp9", answer: func([]string) (any, error) { return nil, transport.ErrConnection }}
	nodes := &shared.Nodes{All: []transport.Node{
		node("NodePlan 20261126T120000Z-4f2a"), node(noderejoin.Kind+" 20261128T000000Z-ffff", "NodePlan 20261127T120000Z-aaaa"), silent,
	}}
	if got, err := lastRestore(t.Context(), nodes); err != nil || got != "20261127T120000Z-aaaa" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := lastRestore(t.Context(), &shared.Nodes{All: []transport.Node{node()}}); !errors.Is(err, journal.ErrNoRun) {
		t.Errorf("error %v", err)
	}
}
