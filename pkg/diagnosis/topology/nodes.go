package topology

import "slices"

// This file selects nodes.

// where returns the nodes that match.
func (c *ControlPlane) where(matches func(*Node) bool) (nodes []*Node) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; matches(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// only returns those of some nodes that match.
func only(nodes []*Node, matches func(*Node) bool) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !matches(n) })
}

// reportingIn returns those of some nodes that have a report which matches.
func reportingIn(nodes []*Node, matches func(*Report) bool) []*Node {
	return only(nodes, func(n *Node) bool { return n.Report != nil && matches(n.Report) })
}

// reporting returns the nodes and clients that are not left out, and whose report matches.
func (c *ControlPlane) reporting(matches func(*Report) bool) []*Node {
	return slices.DeleteFunc(reportingIn(c.withClients(), matches), func(n *Node) bool { return n.Excluded })
}

// votersIn returns the voters in any of these states.
func (c *ControlPlane) votersIn(states ...State) []*Node {
	return c.where(func(n *Node) bool { return n.Voter() && slices.Contains(states, n.State) })
}

// keptIn is like votersIn, without the nodes that the user has excluded.
func (c *ControlPlane) keptIn(states ...State) []*Node {
	return slices.DeleteFunc(c.votersIn(states...), func(n *Node) bool { return n.Excluded })
}

// take removes the nodes for which fits returns true, and returns them.
func take(nodes *[]*Node, fits func(*Node) bool) (taken []*Node) {
	*nodes = slices.DeleteFunc(*nodes, func(n *Node) bool {
		if fits(n) {
			taken = append(taken, n)
			return true
		}
		return false
	})
	return taken
}

func names(nodes []*Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}
