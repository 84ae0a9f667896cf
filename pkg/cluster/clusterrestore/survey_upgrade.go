package clusterrestore

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// versionCheck is the name of the check that compares the snapshot's version of Kubernetes with the API server's.
const versionCheck = "KubernetesVersion"

// KeepsUpgrade reports whether the nodes have warned that the snapshot is from before an upgrade of Kubernetes, which
// this plan does not revert. It compares the versions itself, because the findings in a plan have no reasons.
func (p *Plan) KeepsUpgrade() bool {
	d := &p.Decision
	was := notation.ParseVersion(d.Snapshot.Kubernetes)
	if was == nil || d.Replaces() || !p.warnsOfVersion() {
		return false
	}
	return slices.ContainsFunc(p.Request.Plane.Nodes, func(n topology.Node) bool {
		if n.Report == nil || n.Excluded {
			return false
		}
		now := notation.ParseVersion(n.Report.APIServer.Version)
		return now != nil && was.LessThan(*now)
	})
}

// warnsOfVersion reports whether versionCheck has a warning on any node.
func (p *Plan) warnsOfVersion() bool {
	warns := func(r preflight.Result) bool { return r.Check == versionCheck && r.Severity == preflight.Warning }
	for _, report := range p.Checks {
		if slices.ContainsFunc(report.Results, warns) {
			return true
		}
	}
	return false
}
