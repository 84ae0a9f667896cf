package nodefix

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
)

// planMoveAside leaves the member without data, with one rename. A barrier keeps etcd from starting until a rejoin or a restore.
func planMoveAside(_ context.Context, n *Node, _ decision.MoveAside) (*Plan, error) {
	d := n.Report.Data
	switch {
	case d.Assumed, d.Missing, d.Error != "":
		return nil, errors.New("etcd's data directory is not known, or has no data")
	case d.WALPath != "", d.MountPoint:
		return nil, fmt.Errorf("one rename cannot move the data in %s, because of a mount point or --wal-dir", d.Path)
	}

	move := func(context.Context, string) error {
		mayStart := n.Report.Etcd.Runner().ByKubelet() && n.Report.Kubelet.Running
		if d.InUse || mayStart {
			return errors.New("etcd or its kubelet is running")
		}

		return barrier.Vacate(durable.FS{}, d.Path, d.Path+"-aside-"+notation.Stamp(time.Now()))
	}
	return &Plan{Does: fmt.Sprintf("move etcd's data to %s-aside-TIME", d.Path), Effect: changing(d.Path), Do: move}, nil
}
