package remedy

import (
	"context"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

const (
	// leaseTime is how long after the start of a part of the control plane it is normal that leases are not renewed yet. The
	// kubelets and the controllers back off while no API server answers, and a controller waits until the old lease expires.
	leaseTime = 90 * time.Second
	// leasePause is the time between two rounds of checks within leaseTime.
	leasePause = 2 * time.Second
)

// awaitLeases repeats the checks while only leases are missing, and a part of the control plane has just started. It returns
// the last report.
func (r *recovery) awaitLeases(ctx context.Context, plane *topology.ControlPlane, check func(context.Context) (*proof.Report, error)) (*proof.Report, error) {
	deadline := time.Now().Add(leaseTime - sinceLastStart(plane))
	noted := false
	for {
		report, err := check(ctx)
		if err != nil {
			return nil, err
		}
		if !lacksOnlyLeases(report) || !time.Now().Before(deadline) {
			return report, nil
		}

		if !noted {
			noted = true
			r.user.Note("waiting for the controllers and the kubelets to renew their leases")
		}
		if !task.Wait(ctx, leasePause) {
			return nil, ctx.Err()
		}
	}
}

// sinceLastStart returns the time since a kubelet or a part of the control plane has started on any node, by the clock of that
// node. It returns at most leaseTime.
func sinceLastStart(plane *topology.ControlPlane) time.Duration {
	since := leaseTime
	for _, n := range plane.Nodes {
		if n.Report == nil || n.Excluded {
			continue
		}

		starts := []*time.Time{n.Report.Kubelet.Started}
		for _, c := range n.Report.Manifests.Components {
			if c.Container != nil {
				starts = append(starts, c.Container.Started)
			}
		}

		for _, started := range starts {
			if started != nil {
				since = min(since, max(0, n.Report.Time.Sub(*started)))
			}
		}
	}

	return since
}

// lacksOnlyLeases reports whether some checks have not passed, and all of them depend on leases.
func lacksOnlyLeases(report *proof.Report) bool {
	otherFailure := func(r proof.Result) bool {
		return r.State.IsOpen() && r.Check != "Controllers" && r.Check != "Nodes"
	}
	return report.Err() != nil && !slices.ContainsFunc(report.Results, otherFailure)
}
