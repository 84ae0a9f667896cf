package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
)

// dataOfOtherCA is the kind of finding for data that names another CA than the nodes have. etcd serves, so the control plane
// stays healthy.
const dataOfOtherCA Kind = "data-of-another-ca"

// findOtherCA adds a finding if no node has a CA of the ConfigMap cluster-info. kubeadm init writes that ConfigMap, and no
// controller updates its CA, unlike the one in kube-root-ca.crt. One common CA is enough, because a rotation uses bundles.
func (c *ControlPlane) findOtherCA() {
	k := c.Kubernetes
	if k == nil || k.Unproven {
		return
	}

	var trusted []string
	for _, n := range c.withClients() {
		if n.Report != nil && !n.Excluded {
			trusted = append(trusted, n.Report.Authorities...)
		}
	}
	if len(trusted) == 0 || !datacopy.Disjoint(k.JoinAuthorities, append(trusted, k.Authorities...)) {
		return
	}

	c.add(Finding{
		Kind:    dataOfOtherCA,
		Message: "the data is from a cluster with another CA, unless you have replaced the CA: no node has the CA in kube-public/cluster-info",
		Resolve: "kubeadm join fails, and old workers and tokens may be refused. Bring the old CAs back, or move the cluster to the new ones: " + hint.Help("control-plane-lost").String(),
	})
}

// relation describes whether an API server belongs to the nodes that were asked.
type relation int

const (
	unproven relation = iota // no evidence for or against it
	theirs
	another // its data is not in the etcd of these nodes
)

// relate compares an API server with the nodes. Only different UIDs of the namespace kube-system prove
// that the clusters differ: a load balancer may have a certificate of its own, and CAs are replaced.
func (c *ControlPlane) relate(k *Kubernetes) relation {
	var same, differ, sharesCA bool
	for _, n := range c.Nodes {
		if n.Report == nil {
			continue
		}
		if s := n.Report.System; s != "" && k.System != "" {
			same = same || s == k.System
			differ = differ || s != k.System
		}
		sharesCA = sharesCA || slices.ContainsFunc(n.Report.Authorities, func(a string) bool { return slices.Contains(k.Authorities, a) })
	}

	switch {
	case same && differ: // the nodes belong to different clusters
		return unproven
	case differ:
		return another
	case same, sharesCA:
		return theirs
	}
	return unproven
}

// takeKubernetes stores the answers of an API server that may belong to these nodes.
func (c *ControlPlane) takeKubernetes(input Input) {
	k := input.Kubernetes
	if k == nil {
		return
	}

	is := c.relate(k)
	switch {
	case input.ThroughKubernetes, is == theirs:
		c.Kubernetes = k
	case is == another:
		c.other = true
	case c.hasServer(k):
		doubtful := *k
		doubtful.Unproven = true
		c.Kubernetes = &doubtful
	}
}

// kubectlStep returns a step that changes something with kubectl. If the user's kubeconfig is not known to
// belong to this cluster, the command runs on a serving node, with the kubeconfig of that node.
func (c *ControlPlane) kubectlStep(args string) step {
	if c.Kubernetes != nil && !c.Kubernetes.Unproven {
		return do(decision.Elsewhere{Command: hint.Kubectl("%s", args).For(c.hints)})
	}
	if n := c.withServer(); n != nil {
		return step{On: n.Name, Do: decision.Shell{Command: n.Report.Setup.Kubectl(args)}}
	}
	return task("with a kubeconfig of this cluster, run kubectl " + args)
}

// findOther adds a finding if the answers of an API server are ignored or doubtful.
func (c *ControlPlane) findOther(input Input) {
	const way = "use the --context or --kubeconfig of this cluster"
	k := input.Kubernetes
	switch {
	case k == nil:
	case c.other:
		c.add(Finding{
			Kind:    KubernetesOther,
			Message: fmt.Sprintf("the API server %s belongs to another cluster: its answers are ignored", k.Server),
			Resolve: way,
		})
	case c.Kubernetes == nil:
		c.add(Finding{
			Kind:    KubernetesOther,
			Message: fmt.Sprintf("the API server %s does not know any of these nodes: its answers are ignored", k.Server),
			Resolve: way,
		})
	case c.Kubernetes.Unproven && !k.Outside:
		c.add(Finding{
			Kind:    KubernetesPartly,
			Message: fmt.Sprintf("the API server %s may not belong to these nodes: the next steps do not use it", k.Server),
		})
	}
}
