package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// Check judges the control plane after the restore with an ID. "" is the last restore.
func (n *Nodes) Check(ctx context.Context, run string, scope proof.Scope) (*proof.Report, error) {
	return n.Rounds(run).Check(ctx, scope)
}

// Rounds checks a control plane in several rounds. It avoids the requests that are expensive in a large cluster: the members
// do not hash their data in each round, and only one node lists the Nodes.
type Rounds struct {
	TryPod bool // each API server also creates a pod as a dry run

	nodes   *Nodes
	run     string
	quick   bool // the members do not hash their data
	memory  proof.HashMemory
	hashed  []proof.Facts // the last answers with hashes
	lister  int           // index of the node that lists the Nodes
	readOld bool          // the nodes were asked for the Nodes in their old data
}

// Rounds returns the checks of the restore with an ID. "" is the last restore.
func (n *Nodes) Rounds(run string) *Rounds { return &Rounds{nodes: n, run: run} }

// Check is one round: Facts, and then Evaluate.
func (c *Rounds) Check(ctx context.Context, scope proof.Scope) (*proof.Report, error) {
	facts, err := c.Facts(ctx, scope.Excluded)
	if err != nil {
		return nil, err
	}
	return c.Evaluate(ctx, facts, scope), ctx.Err()
}

// Facts returns the facts of the nodes in All, followed by an entry for each node that was not reached.
func (c *Rounds) Facts(ctx context.Context, excluded []string) ([]proof.Facts, error) {
	facts, errs := c.nodes.facts(ctx, nodeapi.FactsRequest{Run: c.run, TryPod: c.TryPod}, c.lister)
	if !c.quick {
		c.addHashes(ctx, facts, excluded)
	}

	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if c.run != "" && !slices.ContainsFunc(facts, func(f proof.Facts) bool { return f.Run != nil }) {
		return nil, c.nodes.NoRun(fmt.Errorf("%w: %s, on any node", journal.ErrNoRun, c.run), errs...)
	}
	for _, f := range c.nodes.Failed {
		facts = append(facts, proof.Facts{Node: f.Name, Error: f.Err.Error()})
	}
	return facts, nil
}

// addHashes lets one member after the other hash its data, at a revision that all have.
func (c *Rounds) addHashes(ctx context.Context, facts []proof.Facts, excluded []string) {
	var (
		answering []proof.Facts
		nodes     []transport.Node
		members   []string
	)
	for i, f := range facts {
		if f.Etcd.Revision > 0 && f.Role.HasEtcd() && !slices.Contains(excluded, f.Node) {
			answering = append(answering, f)
			nodes = append(nodes, c.nodes.All[i])
			members = append(members, f.Etcd.MemberID)
		}
	}

	c.memory.Hashes(members, func() (all []proof.Hash) {
		c.hashed = nil
		for i, n := range nodes {
			hashes := hashOf(ctx, n, members[i], proof.LowestRevision(answering))
			all = append(all, hashes...)
			c.hashed = append(c.hashed, proof.Facts{Node: answering[i].Node, Hashes: hashes})
		}
		return all
	})
	proof.TakeHashes(facts, c.hashed)
}

// hashOf returns the hash of a node's member, or one with an error.
func hashOf(ctx context.Context, n transport.Node, member string, revision int64) []proof.Hash {
	facts, err := factsOf(ctx, n, nodeapi.FactsRequest{HashRevision: revision})
	if err != nil || len(facts.Hashes) == 0 {
		return []proof.Hash{{Member: member, Error: cmp.Or(facts.Error, facts.Etcd.Error, "it has sent no hash")}}
	}
	return facts.Hashes
}

// Evaluate judges the result of Facts. If workers do not report and scope.Before is set, it adds the states in the old data
// of the restore to that evidence.
func (c *Rounds) Evaluate(ctx context.Context, facts []proof.Facts, scope proof.Scope) *proof.Report {
	c.addNodes(ctx, facts, scope.Excluded)
	scope.OwnPods = HelperPods(c.nodes)
	scope.TriedPod = c.TryPod
	scope.Quick = c.quick

	report := proof.Evaluate(facts, scope)
	if scope.Before == nil || c.run == "" || c.readOld || !slices.ContainsFunc(report.NodeProblems, func(p proof.NodeProblem) bool { return p.Worker }) {
		return report
	}
	scope.Before.States = c.nodesBefore(ctx)
	c.readOld = true
	return proof.Evaluate(facts, scope)
}

// addNodes asks other nodes for the Node objects, if the node that was asked first has no valid list.
func (c *Rounds) addNodes(ctx context.Context, facts []proof.Facts, excluded []string) {
	for tried := range c.nodes.All {
		i := (c.lister + tried) % len(c.nodes.All)
		f := &facts[i]
		if f.Error != "" || f.API.Error != "" || slices.Contains(excluded, f.Node) {
			continue
		}

		if tried > 0 {
			again, _ := factsOf(ctx, c.nodes.All[i], nodeapi.FactsRequest{Run: c.run}) // the facts have the error
			f.API.Nodes = again.API.Nodes
			f.API.Kubelets = again.API.Kubelets
			f.API.NodesError = cmp.Or(again.Error, again.API.Error, again.API.NodesError)
		}
		if f.API.NodesError == "" {
			c.lister = i
			return
		}
	}
}

// nodesBefore returns nil if no node has usable old data, which is common after a disaster.
func (c *Rounds) nodesBefore(ctx context.Context) contents.NodeStates {
	for _, n := range c.nodes.All {
		if states, err := nodeapi.On(n).NodesBefore(ctx, c.run); err == nil {
			return states
		}
	}
	return nil
}

// FactsForPlan returns the facts of the nodes in All, without hashes and Nodes. It returns an error if the link is lost.
func (n *Nodes) FactsForPlan(ctx context.Context, run string) ([]proof.Facts, error) {
	facts, errs := n.facts(ctx, nodeapi.FactsRequest{Run: run}, noNode)
	if err := ctx.Err(); err != nil {
		return facts, err
	}
	return facts, linkLost(errs)
}

// noNode is the value of lister if no node lists the Nodes.
const noNode = -1

// facts asks all nodes simultaneously. Only the node with the index lister lists the Nodes.
func (n *Nodes) facts(ctx context.Context, request nodeapi.FactsRequest, lister int) ([]proof.Facts, []error) {
	facts := make([]proof.Facts, len(n.All))
	errs := make([]error, len(n.All))
	var all sync.WaitGroup
	for i, node := range n.All {
		all.Go(func() {
			own := request
			own.SkipNodes = lister != i
			facts[i], errs[i] = factsOf(ctx, node, own)
		})
	}
	all.Wait()
	return facts, errs
}

// factsOf returns the facts of a node. After an error, they only have its text.
func factsOf(ctx context.Context, n transport.Node, r nodeapi.FactsRequest) (proof.Facts, error) {
	facts, err := nodeapi.On(n).Facts(ctx, r)
	if err != nil {
		return proof.Facts{Node: n.Name(), Error: err.Error()}, err
	}
	return facts, nil
}
