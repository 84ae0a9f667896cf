package topology

import "slices"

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
