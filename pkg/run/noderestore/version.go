package noderestore

import (
	"cmp"
	"context"
	"fmt"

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
// the version of the snapshot.
func (d *Decision) chooseTarget(server string) error {
	own := d.Snapshot.Etcd
	d.TargetVersion = restore.VersionFor(cmp.Or(server, own))
	return safety.MinorNotTooNew("the snapshot's etcd "+own, own)
}

// checkNewVersion checks the version of the new etcd before the commit point, if the preflight checks could not find it.
func (m *machine) checkNewVersion(ctx context.Context) error {
	if !m.plan.Checks.PostponesVersion() {
		return nil
	}

	var reported string
	err := m.WaitEtcd(ctx, m.Serve, func(ctx context.Context) error {
		client, err := m.dialNew(ctx, m.Etcd.Endpoints[0])
		if err != nil {
			return err
		}
		defer client.Close()
		status := client.Members(ctx)[0]
		reported = status.Version
		return status.Err
	})
	if err != nil {
		return err
	}
	return suitsData(reported, m.plan.Decision.TargetVersion)
}

// suitsData returns an error unless the etcd that has reported a version suits restored data for a minor version.
func suitsData(reported, target string) error {
	var err error
	switch v := notation.ParseVersion(reported); {
	case v == nil:
		err = fmt.Errorf("%w: etcd reports the version %q", safety.ErrVersion, reported)
	case notation.IsMinorBefore(notation.MinorVersion(v), target):
		err = fmt.Errorf("%w: the data is for etcd %s, but the node runs etcd %s", safety.ErrVersion, target, v)
	default:
		err = safety.SuitsRestore(v, "etcd's settings")
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w. Install a suitable etcd, or accept that risk with --ignore-preflight-errors=EtcdVersion", err) // the journal only passes on the text
}
