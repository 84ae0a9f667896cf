package topology

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// Kubernetes depends on a chain: the kubeconfig, its endpoint (chain_endpoint.go), an API server (chain_programs.go), each URL in
// that server's flags (chain_links.go), and the etcd that listens there. Each program depends on its image, its manifest, the
// kubelet and the runtime (facts_cause.go). A broken link is only reported if nothing that it depends on is broken.

// fixProblems returns the decision for a control plane whose members all serve. It begins with the broken links.
func (c *ControlPlane) fixProblems() *decision.Decision {
	state, summary := StateDegraded, c.healthyClause()+": no restore needed."
	switch {
	case c.noAPIServer():
		state, summary = StateDown, c.healthyClause()+", but no API server is ready."
	case c.unanswered && c.endpointIsDown():
		state = StateDown
	}

	a := c.fixLinks()
	if len(a.Steps) == 0 {
		a = c.inSentences(c.fixFindings())
	}
	a.Say(c.versionSentences(), summary)
	if c.isNearlyFull() && a.Only(decision.Is[decision.Save], decision.Is[decision.Etcdctl]) { // no other problem needs the user
		a.Steps = c.compaction(false, a.Steps)
	}
	if state == StateDown {
		a.Say(c.neverWritten())
	}
	return a.In(state)
}

// fixLinks returns the advice for the broken links, with a sentence for each. It only waits if all of them need nothing else.
func (c *ControlPlane) fixLinks() (a advice) {
	var clauses []string
	nodes := map[string][]*Node{}
	for _, f := range c.Findings {
		if f.link == "" {
			continue
		}
		if nodes[f.link] == nil {
			clauses = append(clauses, f.link)
		}
		nodes[f.link] = append(nodes[f.link], c.Node(f.Node))

		if fix := f.fix(); !fix.Waits() {
			a.Append(fix)
		}
	}

	switch {
	case len(clauses) == 0:
		return a
	case len(a.Steps) == 0:
		a = taking(watch())
	default:
		a.Steps = slices.DeleteFunc(a.Steps, decision.Is[decision.Status]) // it would hold back the other nodes
		a.Add(lookAgain())
	}
	for _, text := range clauses {
		a.Sayf("On %s, %s.", list(nodes[text]), strings.TrimSuffix(text, "."))
	}
	return a
}

// Unquoted returns the findings that the verdict does not repeat, and that do not follow from a broken link.
func (c *ControlPlane) Unquoted() []Finding {
	verdict := strings.ToLower(c.Verdict.Message)
	quotes := func(text string) bool { return strings.Contains(verdict, strings.ToLower(text)) }
	return slices.DeleteFunc(slices.Clone(c.Findings), func(f Finding) bool {
		if f.Kind == NodeNotReady {
			return slices.ContainsFunc(c.Findings, func(other Finding) bool { return other.link != "" && other.Node == f.Node })
		}
		return quotes(cmp.Or(f.link, f.Message)) && quotes(f.Resolve)
	})
}

// apiServers returns the nodes that are not excluded, and may have an API server.
func (c *ControlPlane) apiServers() []*Node {
	return slices.DeleteFunc(c.withClients(), func(n *Node) bool { return n.Excluded || c.onOwnHost(n) })
}

// readyServers returns the nodes whose API server is ready at its own address.
func (c *ControlPlane) readyServers() []*Node {
	return c.reporting(func(r *Report) bool { return r.APIServer.Ready != nil && *r.APIServer.Ready })
}

// noAPIServer reports whether the control plane has API servers, and each is known not to serve.
func (c *ControlPlane) noAPIServer() bool {
	servers := c.apiServers()
	mayServe := func(n *Node) bool { return n.Report == nil || !n.Report.serverIsDown() }
	return c.Kubernetes == nil && len(servers) > 0 && !slices.ContainsFunc(servers, mayServe)
}

// serverIsDown reports whether the API server of the node is known not to serve, or is ending without its manifest.
func (r *Report) serverIsDown() bool {
	if ready := r.APIServer.Ready; ready != nil {
		return !*ready
	}
	server := r.component(nodesetup.APIServerComponent)
	return server.Name != "" && (!r.mayRun(server.Name) || server.Missing || r.lacksEtcd())
}

// withoutProof returns the advice for a control plane that has no known problem, and of which nothing proves that it works. The
// proof is the answer of an API server to a request that reaches etcd, such as /readyz. Without Kubernetes, it is a read through
// the quorum.
func (c *ControlPlane) withoutProof() (a advice, applies bool) {
	const unproven = "No API server has answered, so it is not known whether Kubernetes works"
	servers := c.apiServers()
	stored := c.reporting(func(r *Report) bool { return r.System != "" })
	answered := c.Kubernetes != nil && (!c.Kubernetes.Unproven || len(servers) == 0)

	switch {
	case answered, len(c.readyServers()) > 0:
		return a, false
	case c.inPods(), len(servers)+len(stored) == 0:
		return c.withoutRead()
	case len(servers) == 0:
		a.Say(unproven + ": no control-plane node was asked.")
		a.Add(task("add the control-plane nodes to --ssh, then"))
	default:
		asked := slices.DeleteFunc(servers, func(n *Node) bool { return n.Report == nil })
		a.Say(onEach(asked, (*Report).whyNoAnswer)...)
		a.Say(unproven + ".")
		for _, n := range asked[:min(len(asked), 1)] {
			a.Append(forNode(n.Name, n.Report.answerSteps()...))
		}
	}
	a.Add(lookAgain())
	a.OnlyUnproven = true
	return a, true
}

// withoutRead returns the advice for members that have a leader, if none of them has answered a read through the quorum.
func (c *ControlPlane) withoutRead() (a advice, applies bool) {
	serving := c.votersIn(Serving)
	if len(serving) == 0 || slices.ContainsFunc(serving, func(n *Node) bool { return n.Report.Health.ReadError == "" }) {
		return a, false
	}
	a = showLogs(serving...)
	a.Add(lookAgain())
	a.Sayf("No member has answered a read through the quorum: %s.", serving[0].Report.Health.ReadError)
	return a, true
}

// whyNoAnswer returns a clause about an API server of which it is not known whether it serves.
func (r *Report) whyNoAnswer() string {
	switch s := r.APIServer; {
	case s.onLoopback():
		return "the API server only listens on " + s.BindAddress + ", so other machines cannot reach it"
	case s.ReadyError != "":
		return "the API server could not be asked: " + s.ReadyError
	case s.Error != "":
		return "the address of the API server is not known: " + s.Error
	}
	return "the API server was not asked"
}

// answerSteps returns the steps for the clause of whyNoAnswer.
func (r *Report) answerSteps() []step {
	server := r.program(nodesetup.APIServerComponent)
	switch s := r.APIServer; {
	case s.onLoopback():
		return server.edit("correct --bind-address")
	case s.ReadyHint != "":
		return []step{task("on " + r.Hostname + ": " + s.ReadyHint)}
	}
	return commands(r.logs(server.name))
}
