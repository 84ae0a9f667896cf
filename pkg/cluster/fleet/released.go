package fleet

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// Checker returns a function that is like Check, for repeated calls.
func (n *Nodes) Checker(run string, scope proof.Scope) func(context.Context) (*proof.Report, error) {
	rounds := n.Rounds(run)
	return func(ctx context.Context) (*proof.Report, error) { return rounds.Check(ctx, scope) }
}

// FactsWithHashes is Rounds.Facts, in which all nodes list the Nodes.
func (n *Nodes) FactsWithHashes(ctx context.Context, run string) ([]proof.Facts, error) {
	return (&Rounds{nodes: n, run: run, lister: everyNode}).Facts(ctx, nil)
}

// Facts returns the facts of the nodes in All, in their order.
func (n *Nodes) Facts(ctx context.Context, run string) []proof.Facts {
	facts, _ := n.facts(ctx, run, everyNode) // they contain the texts of the errors
	return facts
}
