package topology

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// exclude marks the nodes that the restore leaves out.
func (c *ControlPlane) exclude(choice Choice) error {
	for _, name := range choice.Exclude {
		if c.isWorker(name) && choice.Workers {
			continue
		}

		if c.Node(name) == nil && c.mayHaveLeftOut(name) {
			c.Nodes = append(c.Nodes, Node{Name: name, State: NotAsked})
		}
		n := c.Node(name)
		if n == nil {
			err := fmt.Errorf("%w: %q is not one of %s", ErrChoice, name, strings.Join(c.names(), ", "))
			return hint.New(reason.With(err, reason.NoSuchNode), "name one of these; only status and check can exclude a worker, and need a kubeconfig for that")
		}
		n.Excluded = true
	}
	return nil
}

// isWorker reports whether Kubernetes has a Node with this name outside the control plane.
func (c *ControlPlane) isWorker(name string) bool {
	if c.Kubernetes == nil || c.Node(name) != nil {
		return false
	}
	_, has := c.Kubernetes.Kubelets[name]
	return has
}

// mayHaveLeftOut reports whether a restore may have removed a name from the member list. Its command line stays valid, so that
// the user can repeat it after an interruption.
func (c *ControlPlane) mayHaveLeftOut(name string) bool {
	if len(c.Runs) > 0 {
		return true
	}
	last := c.lastRestored()
	return last != nil && slices.Contains(last.LeftOut, name)
}

// markDestroyed marks the nodes that the user has named as destroyed.
func (c *ControlPlane) markDestroyed(words []string) {
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.asserted = slices.ContainsFunc(words, n.oldMember().Is)
		n.destroyed = n.Excluded && n.asserted
	}
}

// oldMember returns the member of a node, as a plan identifies it. If no list has it, only the node's name is known.
func (n *Node) oldMember() schema.Member {
	if n.Member == nil {
		return schema.Member{Name: n.Name}
	}
	id, _ := strconv.ParseUint(n.Member.ID, 16, 64) // 0 if only a manifest names the member
	return schema.Member{ID: id, Name: n.Member.name(), PeerURLs: n.Member.PeerURLs}
}

// existing returns the nodes that the user has not named as destroyed.
func existing(nodes []*Node) []*Node {
	return slices.DeleteFunc(nodes, func(n *Node) bool { return n.destroyed })
}

// MayContinue returns the names of the members that a restore leaves out, if the old cluster could continue with them. The
// user has to assert that they are destroyed.
func (c *ControlPlane) MayContinue() []string { return c.toDestroy(c.Verdict.State) }

// toDestroy is MayContinue for a control plane in a state.
func (c *ControlPlane) toDestroy(state string) (members []string) {
	left := c.mayContinue()
	if len(left) == 0 && state == StateUnknown { // they may serve with a member that does not answer, or have the only data
		left = names(existing(c.hiddenNodes(false)))
	}
	for _, name := range left {
		if n := c.Node(name); n != nil {
			name = n.oldMember().Name
		}
		members = append(members, name)
	}
	return members
}
