package topology

import (
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// external applies if etcd runs on other hosts, and none of them was asked.
func (c *ControlPlane) external() *decision.Decision {
	urls := c.External()
	if len(urls) == 0 {
		return nil
	}

	var a advice
	a.Say(c.unusableSentences()...)
	a.Sayf("etcd runs on other hosts: the API servers use %s. Connect to these hosts, too.", strings.Join(urls, ", "))
	a.Then(decision.Ask{Hosts: hostsOf(urls)})
	return a.In(StateExternal)
}

// unseen applies if no node has sent a useful report.
func (c *ControlPlane) unseen() *decision.Decision {
	var a advice
	if slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil }) {
		if slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil && n.State != Unseen }) {
			return nil
		}
		a.Say("The diagnosis needs root privileges: log in as root, or add --ssh-sudo.")
		return a.In(StateUnknown)
	}

	switch {
	case c.apart && len(c.Nodes) > 0:
		return c.clientsOnly()
	case c.Kubernetes != nil && c.Kubernetes.Emptied:
		a.Then(decision.Ask{})
		a.Say("The API server answers, but its cluster has neither a control-plane node nor a kubeadm configuration: the data may be lost. Connect to the nodes over ssh.")
		return a.In(StateLost)
	case c.Kubernetes != nil && c.Kubernetes.Outside:
		a.Then(decision.Ask{})
		a.Say("The API server answers, but does not run on a node of the cluster: connect to its machines over ssh.")
	case len(c.newMachines()) > 0:
		return c.onlyNewMachines()
	case c.noAnswers != nil:
		a.Sayf("No node answered: %s.", strings.TrimSuffix(c.noAnswers.Error(), "."))
	default:
		a.Say("No node answered.")
	}
	return a.In(StateUnknown)
}

// memberless applies if no node knows the members of the cluster.
func (c *ControlPlane) memberless() *decision.Decision {
	if c.Verdict.Voters > 0 {
		return nil
	}
	if !slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Report != nil && !n.isNew() }) {
		return c.onlyNewMachines()
	}

	unknown := saying("etcd is down, and its members are unknown.")
	return c.restore(restoring{state: StateDown, earlier: unknown, snapshot: c.BestSnapshot()}).In(StateDown)
}
