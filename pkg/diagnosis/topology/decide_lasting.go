package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// NeedsUser reports whether all members serve, nothing is starting any more, and a finding remains that only the user can fix.
// A later survey then has the same result.
func (c *ControlPlane) NeedsUser() bool {
	if c.Verdict.State != StateDegraded || c.Verdict.Serving < c.Verdict.Voters {
		return false
	}

	for _, n := range c.withClients() {
		if !n.Excluded && n.Report != nil && n.Report.mayBeStarting() {
			return false
		}
	}

	passing := []Kind{NodeNotReady, NodeWithout, MemberLearner, MemberRemoved}
	if slices.ContainsFunc(c.Findings, func(f Finding) bool { return slices.Contains(passing, f.Kind) }) {
		return false
	}

	lasting := []Kind{NodeUnregistered, nodeUnlabeled, NodeUnhealthy, KubernetesOther, MembersForgot, versionsDiffer}
	return slices.ContainsFunc(c.Findings, func(f Finding) bool {
		return slices.Contains(lasting, f.Kind) || len(f.steps) > 0
	})
}

// mayBeStarting reports whether a node has a problem that is normal just after its etcd was replaced or restarted.
func (r *Report) mayBeStarting() bool {
	passing := slices.Concat(r.kubeletDown(), r.runtimeDown(), r.componentsDown(), r.crashing(), r.staleCache(), r.alarmed(), r.dataUnread())
	return !r.Health.Serves || len(passing) > 0
}

// AtRest reports whether each program on the nodes that answer either works, or is down for a cause that time does not remove.
func (c *ControlPlane) AtRest() bool {
	return !slices.ContainsFunc(c.withClients(), func(n *Node) bool {
		if n.Excluded || n.Report == nil {
			return false
		}
		awaitsReady := n.Ready != nil && !*n.Ready && n.Report.Kubelet.Healthy
		return awaitsReady || n.Report.mayComeUp()
	})
}

// mayComeUp reports whether the first program of a node that does not work may do so without a further action.
func (r *Report) mayComeUp() bool {
	if etcd := r.etcdProgram(); r.Role.HasEtcd() && !r.Health.Serves {
		runs := r.Data.InUse && !r.HasLeftover() // the error may be that of an earlier start
		return runs || etcd.mayComeUp()
	}
	return slices.ContainsFunc(nodesetup.ClientComponents(), func(name string) bool {
		p := r.program(name)
		return r.component(name).Name != "" && !p.works() && p.mayComeUp()
	})
}

// mayComeUp reports whether a component that does not work may do so without a further action.
func (p program) mayComeUp() bool {
	why := p.whyDown()
	stopped := why == kubeletStopped || why == runtimeStopped || p.facts().Unit.IsStopped()
	return !stopped && (!why.needsFix() || why == stoppedByKubelet || p.isBeginning())
}
