package cluster

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestIncident checks that the report contains the events of all nodes in order, the loss and the
// downtime. No text can break its tables.
func TestIncident(t *testing.T) {
	t.Parallel()
	at := func(s int) time.Time { return topologytest.Noon.Add(time.Duration(s) * time.Second) }
	node := func(name string, from int) *fleettest.Node {
		return &fleettest.Node{Host: "host-of-" + name, Answer: func([]string) (any, error) {
			s := journal.Summary{Name: "20261126T120000Z-aaaaaa", Records: []journal.Record{
				{Time: at(from), Event: journal.Intent, Step: "stop/manifests"},
				{Time: at(from + 1), Event: journal.Done, Step: "stop/manifests"},
				{Time: at(from + 20), Event: journal.Failed, Step: "verify/ready", Error: "no | answer\n\x1b[2J"},
				{Time: at(from + 30), Event: journal.Done, Step: "verify/ready"},
			}, State: journal.State{Outcome: journal.Complete}}
			report := nodeapi.NewJournal(s, false)
			report.RunPlan = &nodeapi.RunPlan{Member: name, OldData: "/var/lib/etcd"}
			report.Decision = &noderestore.Decision{
				ID: "d", Snapshot: noderestore.Snapshot{Path: "/root/snap.db"}, InitialCluster: "cp1=https://10.0.0.1:2380",
				Proof: revision.Proof{Snapshot: 90, Highest: 100}, Old: []noderestore.Voter{{ID: "a1", Name: "cp1"}},
			}
			return report, nil
		}}
	}
	stranger := &fleettest.Node{Host: "cp3", Answer: func([]string) (any, error) {
		return nil, &transport.ExitError{Node: "cp3", Code: 2, Message: "no such run"}
	}}
	r := restoreReport{Run: "d", Time: topologytest.Noon}
	if err := r.ask(t.Context(), &fleet.Nodes{All: []transport.Node{node("cp1", 0), node("cp2", 4), stranger}}); err != nil {
		t.Fatal(err)
	}
	text := r.Words()
	for _, want := range []string{
		"No API server on these nodes was serving from 12:00:04 to 12:00:30: **26s**.", "| cp1 | complete |", "10 revisions after the snapshot",
		"No data from cp3: no such run", `no \| answer`, "node save old.db --old-data-of 20261126T120000Z-aaaaaa  # on host-of-cp1\nsudo kubectl etcd-restore diff old.db --live ", "| stop | 1s | 1s |",
		"| 12:00:01.000 | cp1 | stop/manifests | done |\n| 12:00:04.000 | cp2 | stop/manifests | started |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("it does not say %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "\x1b") {
		t.Error("it moves the cursor")
	}
	if err := (&restoreReport{Run: "d"}).ask(t.Context(), &fleet.Nodes{All: []transport.Node{stranger}}); err == nil {
		t.Error("nobody knows the run, and that is well")
	}
}

// TestWhichReport checks the choice of the run, on a node that knows two restores.
func TestWhichReport(t *testing.T) {
	t.Parallel()
	const first, last = "20261126T120000Z-aaaa", "20261127T120000Z-bbbb"
	nodes := &fleet.Nodes{All: []transport.Node{&fleettest.Node{Host: "cp1", Answer: func(args []string) (any, error) {
		var list nodeapi.RunList
		for _, id := range []string{last, first} {
			run := nodeapi.Run{RunPlan: &nodeapi.RunPlan{DecisionID: id}}
			if strings.Contains(args[len(args)-1], id) {
				return nodeapi.Journal{Run: run, Decision: &noderestore.Decision{ID: id}}, nil
			}
			list.Items = append(list.Items, run)
		}
		if strings.Contains(args[len(args)-1], "unknown") {
			return nil, &transport.ExitError{Node: "cp1", Code: 2, Message: "no such run", Next: "list them: node runs"}
		}
		return list, nil
	}}}}
	o := &ReportOptions{ClusterOptions: &cli.ClusterOptions{Options: cli.NewOptions(), SSH: []string{"cp1"}}}
	for run, want := range map[string]restoreReport{"": {Run: last}, last: {Run: last}, first: {Run: first, Later: last}} {
		got, err := targetOf(o.ClusterOptions).journals(t.Context(), nodes, run)
		kit.Must(t, err)
		got.Checks = &proof.Report{}
		if got.Run != want.Run || got.Later != want.Later || strings.Contains(got.Words(), last+" began after") != (want.Later != "") {
			t.Errorf("%q: got the run %q and the later restore %q:\n%s", run, got.Run, got.Later, got.Words())
		}
	}
	if _, err := targetOf(o.ClusterOptions).journals(t.Context(), nodes, "unknown"); !strings.HasSuffix(output.HintOf(err), " report "+last+" --ssh cp1") {
		t.Errorf("%v, with the hint %q", err, output.HintOf(err))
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
				r.Nodes = append(r.Nodes, reportedNode{Node: "cp", RunReport: results.NewRunReport(nodeapi.NewJournal(runs[0], false))})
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
