package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// nodeUnlabeled is the kind of finding for a member whose Node lacks the control-plane label. kubeadm join sets that label
// last, so it is missing after a failed join.
const nodeUnlabeled Kind = "node-unlabeled"

// markUnlabeled records the Nodes without the control-plane label for the nodes that have no other Node. A host that only runs
// etcd needs no label.
func (c *ControlPlane) markUnlabeled() {
	k := c.Kubernetes
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Ready != nil || c.onOwnHost(n) {
			continue
		}

		if at := slices.IndexFunc(k.Unlabeled, n.is); at >= 0 {
			n.unlabeled = &k.Unlabeled[at]
			n.Ready = new(n.unlabeled.Ready)
			continue
		}

		if n.Report == nil {
			continue
		}
		if _, registered := k.Kubelets[n.Report.Hostname]; registered { // its kubelet has not created the mirror pods
			n.unlabeled = &KubeNode{Name: n.Report.Hostname}
		}
	}
}

// findUnregistered adds a finding if a member has no Node, or one without the control-plane label.
func (c *ControlPlane) findUnregistered(n *Node) {
	switch {
	case n.Member != nil && n.unlabeled != nil:
		c.addFor(n, Finding{
			Kind:    nodeUnlabeled,
			Message: fmt.Sprintf("the Node %s lacks the label %s, as after a failed kubeadm join", n.unlabeled.Name, ControlPlaneLabel),
			steps:   forNode(n.Name, c.mark(n)).Steps,
		})
	case n.Report != nil && !n.Report.Bare() && c.stale(n):
		if n.Report.cleared() || n.Report.whyNoPods().needsFix() { // no restart helps, and another finding has the cause
			return
		}
		c.addFor(n, Finding{
			Kind:    NodeUnregistered,
			Message: fmt.Sprintf("%s is not registered as a node in Kubernetes: its kubelet registers it when it starts", n.Name),
			steps:   forNode(n.Name, do(decision.RestartKubelet{}), c.mark(n)).Steps,
		})
	}
}

// mark returns the step that makes the Node of a member one of the control plane. The kubelet is not allowed to set that label.
// The Node only gets kubeadm's taint if another one has it, because the cluster may run its workloads on the control plane.
func (c *ControlPlane) mark(n *Node) step {
	usual := slices.ContainsFunc(c.Kubernetes.Nodes, func(other KubeNode) bool { return other.Tainted })
	return do(decision.MarkControlPlane{Taint: usual && (n.unlabeled == nil || !n.unlabeled.Tainted)})
}
