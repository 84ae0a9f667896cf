package topology

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// nodeUnlabeled is the kind of finding for a member whose Node lacks the control-plane label. kubeadm join sets that label
// last, so it is missing after a failed join.
const nodeUnlabeled Kind = "node-unlabeled"

// askUnlabeled looks up the Nodes that run these pods of the control plane, and that are not in k.Nodes.
func (k *Kubernetes) askUnlabeled(ctx context.Context, client kubernetes.Interface, pods []corev1.Pod) {
	asked := map[string]bool{"": true} // a pod that is not scheduled has no node
	for _, n := range k.Nodes {
		asked[n.Name] = true
	}

	for i := range pods {
		name := pods[i].Spec.NodeName
		if asked[name] {
			continue
		}
		asked[name] = true

		// A list needs no other permission than the list of the control-plane nodes.
		byName := metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector(metav1.ObjectNameField, name).String()}
		nodes, err := client.CoreV1().Nodes().List(ctx, byName)
		if err != nil {
			k.Errors = append(k.Errors, fmt.Sprintf("look up the node %s: %v", name, err))
			return
		}

		if at := slices.IndexFunc(nodes.Items, func(n corev1.Node) bool { return n.Name == name }); at >= 0 {
			k.Unlabeled = append(k.Unlabeled, kubeNode(&nodes.Items[at]))
		}
	}
}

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
		if _, registered := k.kubelets[n.Report.Hostname]; registered { // its kubelet has not created the mirror pods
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
			Message: fmt.Sprintf("the Node %s lacks the label %s, as after a failed kubeadm join", n.unlabeled.Name, controlPlaneLabel),
			actions: []decision.Action{c.mark(n)},
		})
	case n.Report != nil && !n.Report.Bare() && c.stale(n):
		if n.Report.cleared() || n.Report.whyNoPods().needsFix() { // no restart helps, and another finding has the cause
			return
		}
		c.addFor(n, Finding{
			Kind:    NodeUnregistered,
			Message: fmt.Sprintf("%s is not registered as a node in Kubernetes: its kubelet registers it when it starts", n.Name),
			actions: []decision.Action{{Kind: decision.RestartKubelet, Node: n.Name}, c.mark(n)},
		})
	}
}

// mark returns the action that makes the Node of a member one of the control plane. The kubelet is not allowed to set that label.
// The Node only gets kubeadm's taint if another one has it, because the cluster may run its workloads on the control plane.
func (c *ControlPlane) mark(n *Node) decision.Action {
	a := decision.Action{Kind: decision.MarkControlPlane, Node: n.Name}
	usual := slices.ContainsFunc(c.Kubernetes.Nodes, func(other KubeNode) bool { return other.Tainted })
	if usual && (n.unlabeled == nil || !n.unlabeled.Tainted) {
		a.Arg = decision.WithTaint
	}
	return a
}
