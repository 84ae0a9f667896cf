package ready

import (
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// withoutEtcd returns the answer if the plan depends on a fact that an outage takes away: etcd's process, its answers, or
// its data. The preflight checks cannot show that while etcd is running.
func (f *Facts) withoutEtcd() (_ Preparation, depends bool) {
	d := &f.Plan.Decision
	for _, n := range f.Plane.Nodes {
		if n.Report == nil {
			continue
		}

		e := n.Report.Etcd
		if e.FromProcess {
			return no("%s: etcd's settings are only known from its running process, so they are not known in an outage", n.Name).
				hint("let the unit " + e.Unit + " start etcd directly, without a script").next(hint.Plugin("status").For(f.Commands)), true
		}
		if !e.Untagged || d.Snapshot.Etcd == d.TargetVersion {
			continue
		}

		answer := unknown
		if notation.IsMinorBefore(d.TargetVersion, d.Snapshot.Etcd) { // etcd would refuse that data
			answer = no
		}
		return f.save(answer("%s: the image does not show that etcd has version %s, so after a loss of its data, the restore would keep the backup's other version", n.Name, d.TargetVersion).
			hint("put etcd's version into the tag of its image, or use a new backup")), true
	}
	return Preparation{}, false
}
