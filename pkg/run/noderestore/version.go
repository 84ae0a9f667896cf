package noderestore

import (
	"cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
)

// targetVersion returns the minor version of the node's etcd, such as "3.6", or else the version of its data. It returns ""
// if neither is known.
func targetVersion(facts *node.Facts) string {
	return cmp.Or(notation.MinorVersion(facts.Etcd.Version), facts.Etcd.DataVersion)
}

// chooseTarget sets TargetVersion to the minor version of the etcd that will use the data. If that is "", the data keeps
// the version of the snapshot: an older etcd then refuses to start, before the commit point.
func (d *Decision) chooseTarget(server string) error {
	own := d.Snapshot.Etcd
	d.TargetVersion = restore.VersionFor(cmp.Or(server, own))
	return safety.MinorNotTooNew("the snapshot's etcd "+own, own)
}
