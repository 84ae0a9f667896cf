package fleet_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
)

// TestCheckNodes checks that all nodes are asked a second time to hash a revision that all of them
// have.
func TestCheckNodes(t *testing.T) {
	t.Parallel()
	node := func(name, id string, revision int64) *fleettest.Node {
		return &fleettest.Node{Host: name, Answer: func(args []string) (any, error) {
			f := fleettest.Facts(name, id)
			f.Etcd.Revision = revision
			if factsRequest(args).HashRevision == 90 {
				f.Hashes = []proof.Hash{{Member: id, Revision: 90, Hash: 7}}
			}
			return f, nil
		}}
	}
	nodes := &fleet.Nodes{All: []transport.Node{node("cp1", "a1", 100), node("cp2", "a2", 90)}}
	report, err := nodes.Check(t.Context(), "", proof.Scope{})
	if err != nil || report.Err() != nil {
		t.Fatalf("%v, %v: %+v", err, report.Err(), report)
	}
	nodes.Failed = []fleet.Unreached{{Name: "cp3", Err: errors.New("no route")}}
	report, _ = nodes.Check(t.Context(), "", proof.Scope{Excluded: []string{"cp3"}})
	if err := report.Err(); err != nil {
		t.Errorf("excluded: %v", err)
	}
	report, _ = nodes.Check(t.Context(), "", proof.Scope{})
	if err := report.Err(); !errors.Is(err, proof.ErrUnknown) {
		t.Errorf("not excluded: %v", err)
	}
	if _, err := nodes.Check(t.Context(), "20261126T120000Z-4f2a", proof.Scope{}); err == nil || errors.Is(err, journal.ErrNoRun) {
		t.Errorf("a run that only cp3 may know: %v", err)
	}
}

// TestLastRestore checks that the default is the last restore, not a later rejoin or the last run of a
// single node.
func TestLastRestore(t *testing.T) {
	t.Parallel()
	node := func(ids ...string) *fleettest.Node {
		return &fleettest.Node{Host: "cp", Answer: func([]string) (any, error) {
			l := nodeapi.RunList{}
			for _, id := range ids {
				kind, id, _ := strings.Cut(id, " ")
				l.Items = append(l.Items, nodeapi.Run{Name: id, RunPlan: &nodeapi.RunPlan{Kind: kind, DecisionID: id}})
			}
			return l, nil
		}}
	}
	silent := &fleettest.Node{Host: "cp9", Answer: func([]string) (any, error) { return nil, transport.ErrConnection }}
	nodes := &fleet.Nodes{All: []transport.Node{
		node("NodePlan 20261126T120000Z-4f2a"), node(noderejoin.Kind+" 20261128T000000Z-ffff", "NodePlan 20261127T120000Z-aaaa"), silent,
	}}
	if got, err := nodes.LastRestore(t.Context()); err != nil || got != "20261127T120000Z-aaaa" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := fleettest.New(node()).LastRestore(t.Context()); !errors.Is(err, journal.ErrNoRun) {
		t.Errorf("error %v", err)
	}
}

// TestSilentNode checks that a node that hangs is reported, and that the others are shown.
func TestSilentNode(t *testing.T) {
	t.Parallel()
	c, err := fleettest.New(silent{}).Survey(t.Context(), fleet.SurveyRequest{Timeout: 1})
	if err != nil || c.Nodes[0].State != topology.NoReport || !strings.Contains(c.Nodes[0].Error, "no answer within") {
		t.Errorf("%v %+v", err, c)
	}
}

// silent is a node that never answers.
type silent struct{ transport.Node }

func (silent) Name() string { return "cp9" }

func (silent) Run(ctx context.Context, _ transport.Command) error {
	<-ctx.Done()
	return ctx.Err()
}

// Repeated checks let the members hash their data only until the hashes are equal.
func TestRoundsHashesOnce(t *testing.T) {
	t.Parallel()
	hashed := 0
	node := func(name, id string) *fleettest.Node {
		return &fleettest.Node{Host: name, Answer: func(args []string) (any, error) {
			f := fleettest.Facts(name, id)
			if factsRequest(args).HashRevision == 100 {
				hashed++
				f.Hashes = []proof.Hash{{Member: id, Revision: 100, Hash: uint32(min(hashed, 3))}} // they differ in the first round
			}
			return f, nil
		}}
	}
	rounds := fleettest.New(node("cp1", "a1"), node("cp2", "a2")).Rounds("")
	for round, want := range []int{2, 4, 4, 4} {
		report, err := rounds.Check(t.Context(), proof.Scope{})
		if err != nil || hashed != want || (report.Err() == nil) != (round > 0) {
			t.Fatalf("round %d: %d hashes, want %d: %v, %+v", round, hashed, want, err, report)
		}
	}
}

// One node lists the Nodes in each round, and a member that is down does not make the other one hash again.
func TestRoundsWithNodeDown(t *testing.T) {
	t.Parallel()
	hashed, listed := 0, 0
	down := &fleettest.Node{Host: "cp1", Answer: func([]string) (any, error) { return nil, errors.New("down") }}
	up := &fleettest.Node{Host: "cp2", Answer: func(args []string) (any, error) {
		f := fleettest.Facts("cp2", "a2")
		switch {
		case factsRequest(args).HashRevision == 100:
			hashed, f.Hashes = hashed+1, []proof.Hash{{Member: "a2", Revision: 100}}
		case factsRequest(args).SkipNodes:
			f.API.Nodes, f.API.NodesError = nil, "not asked"
		default:
			listed++
		}
		return f, nil
	}}
	rounds := fleettest.New(down, up).Rounds("")
	for round := 1; round < 5; round++ {
		if report, err := rounds.Check(t.Context(), proof.Scope{}); err != nil || hashed != 1 || listed != round || len(report.Nodes) != 2 {
			t.Fatalf("round %d: %d hashes, %d lists: %v, %+v", round, hashed, listed, err, report)
		}
	}
}

// factsRequest returns the input of the request "check".
func factsRequest(args []string) (r nodeapi.FactsRequest) {
	_ = json.Unmarshal([]byte(args[len(args)-1]), &r) // other requests have no such fields
	return r
}
