package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// Check judges the control plane after the restore with an ID. "" is the last restore.
func (n *Nodes) Check(ctx context.Context, run string, scope proof.Scope) (*proof.Report, error) {
	return n.Checker(run, scope)(ctx)
}

// Checker returns a function that is like Check, for repeated calls. After the members have had equal hashes, they do not
// compute them again, because that reads all their data and delays their writes.
func (n *Nodes) Checker(run string, scope proof.Scope) func(context.Context) (*proof.Report, error) {
	var equal []proof.Facts // with the hashes
	return func(ctx context.Context) (*proof.Report, error) {
		facts, err := n.factsWith(ctx, run, equal)
		if err != nil {
			return nil, err
		}
		report := proof.Evaluate(facts, scope)
		equal = nil
		if slices.ContainsFunc(report.Results, func(r proof.Result) bool { return r.Check == "HashKV" && r.State == proof.OK }) {
			equal = facts
		}
		return report, nil
	}
}

// FactsWithHashes asks all nodes twice. The second time, one node after the other hashes its data at a revision that
// all members have. The result also has an entry for each node that was not reached.
func (n *Nodes) FactsWithHashes(ctx context.Context, run string) ([]proof.Facts, error) {
	return n.factsWith(ctx, run, nil)
}

// factsWith is FactsWithHashes. If hashed is not nil, it takes the hashes from these earlier facts.
func (n *Nodes) factsWith(ctx context.Context, run string, hashed []proof.Facts) ([]proof.Facts, error) {
	facts, errs := n.facts(ctx, run)
	if revision := proof.LowestRevision(facts); revision > 0 && hashed == nil {
		for _, node := range n.All {
			hashed = append(hashed, factsOf(ctx, node, nodeapi.FactsRequest{Run: run, HashRevision: revision}))
		}
	}
	proof.TakeHashes(facts, hashed)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if run != "" && !slices.ContainsFunc(facts, func(f proof.Facts) bool { return f.Run != nil }) {
		return nil, n.NoRun(fmt.Errorf("%w: %s, on any node", journal.ErrNoRun, run), errs...)
	}
	for _, f := range n.Failed {
		facts = append(facts, proof.Facts{Node: f.Name, Error: f.Err.Error()})
	}
	return facts, nil
}

// Facts returns the facts of the nodes in All, in their order.
func (n *Nodes) Facts(ctx context.Context, run string) []proof.Facts {
	facts, _ := n.facts(ctx, run) // they contain the texts of the errors
	return facts
}

// FactsForPlan is like Facts, but returns an error if the link is lost.
func (n *Nodes) FactsForPlan(ctx context.Context, run string) ([]proof.Facts, error) {
	facts, errs := n.facts(ctx, run)
	return facts, cmp.Or(ctx.Err(), linkLost(errs))
}

func (n *Nodes) facts(ctx context.Context, run string) ([]proof.Facts, []error) {
	facts, errs := nodeapi.All(ctx, n.All, func(c nodeapi.Client, ctx context.Context) (proof.Facts, error) {
		return c.Facts(ctx, nodeapi.FactsRequest{Run: run})
	})
	for i, err := range errs {
		if err != nil {
			facts[i] = proof.Facts{Node: n.All[i].Name(), Error: err.Error()}
		}
	}
	return facts, errs
}

// factsOf returns the facts of a node, or why it has not answered.
func factsOf(ctx context.Context, n transport.Node, r nodeapi.FactsRequest) proof.Facts {
	facts, err := nodeapi.On(n).Facts(ctx, r)
	if err != nil {
		return proof.Facts{Node: n.Name(), Error: err.Error()}
	}
	return facts
}
