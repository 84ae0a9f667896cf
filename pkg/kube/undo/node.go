package undo

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// findRange checks whether a Node can get back its range of pod addresses, for which its network is
// configured. Two nodes with the same range would receive each other's packets.
func (c *Cluster) findRange(ctx context.Context, i *Item) error {
	defer i.unpack()()

	field := []string{"spec", "podCIDRs"}
	ranges := namesAt(i.object.Object, field)
	if len(ranges) == 0 {
		return nil
	}

	nodes := shelf{kind: corev1.SchemeGroupVersion.WithKind("Node")}
	taken, err := once(c, nodes, func() (map[string]bool, error) { // no selector finds a range
		taken := map[string]bool{}
		return taken, c.visit(ctx, nodes, func(node *unstructured.Unstructured) bool {
			for _, r := range namesAt(node.Object, field) {
				taken[r] = true
			}
			return true
		})
	})

	switch {
	case err != nil:
		i.note("it is unknown whether another node uses its pod CIDR now: it gets a new one")
	case slices.ContainsFunc(ranges, func(r string) bool { return taken[r] }):
		i.note("another node uses its pod CIDR now: it gets a new one")
	default:
		return nil
	}

	dropFields(i.object, "podCIDR", "podCIDRs")
	return ofConnection(err)
}

// nodeState is what a plan needs to know about a live Node.
type nodeState struct{ exists, ready bool }

func (c *Cluster) node(ctx context.Context, name string) (nodeState, error) {
	type key string
	return once(c, key(name), func() (nodeState, error) {
		live, err := c.get(ctx, corev1.SchemeGroupVersion.WithKind("Node"), "", name)
		return nodeState{live != nil, live != nil && hasCondition(live, "Ready")}, err
	})
}

// findNode checks whether the node that a user has set for a pod still exists. Kubernetes deletes pods whose
// node does not exist.
func (p *Plan) findNode(ctx context.Context, i *Item) error {
	name := text(i.whole(), "spec", "nodeName")
	if name == "" || p.byPath[pathOf("nodes", "", name)].pending() {
		return nil
	}

	node, err := p.cluster.node(ctx, name)
	if err != nil && !isAnswer(err) {
		return err
	}

	if err == nil && !node.exists {
		defer i.unpack()()
		dropFields(i.object, "nodeName")
		i.note("its node " + name + " no longer exists: the scheduler chooses another one")
	}
	return nil
}
