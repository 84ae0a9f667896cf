package remedy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/save"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// ErrStillFull is returned if the current keys alone fill the quota, or nearly. etcd then soon raises the alarm again.
var ErrStillFull = errors.New("the current keys fill etcd's quota")

// NotDefragmented returns the members that a compaction leaves out, and whose databases may be full, too.
func (r *Remedy) NotDefragmented() (names []string) {
	for _, n := range r.Plane.Nodes {
		hasStarted := n.Member != nil && n.Member.Name != ""
		if hasStarted && n.State != topology.NoData && !slices.Contains(r.Members, n.Name) {
			names = append(names, n.Name)
		}
	}

	return names
}

// FreeSpace saves a verified snapshot into a new file, and compacts the history that it contains. Then it defragments one
// member at a time, and lets etcd accept writes again.
func (r *Remedy) FreeSpace(ctx context.Context, f *fleet.Fleet, file string) error {
	plan, err := save.NewPlan(f, r.Plane, save.Request{Quiet: true})
	if err != nil {
		return err
	}
	saved, err := plan.Run(ctx, f, file)
	if err != nil {
		return err
	}

	f.Note(fmt.Sprintf("compact: up to revision %d, which is saved in %s", saved.Revision, file))
	c := compaction{fleet: f, plane: r.Plane, revision: saved.Revision}
	if err := c.run(ctx, r.Members); err != nil {
		err = fmt.Errorf("%w: the history is in %s, and may be compacted: %w", nodeapi.ErrPartlyDone, file, err)
		return hint.Default(err, "%s", hint.Again())
	}
	return nil
}

// compaction is the work after the snapshot.
type compaction struct {
	fleet    *fleet.Fleet
	plane    *topology.ControlPlane
	revision int64
}

func (c compaction) run(ctx context.Context, members []string) error {
	for _, name := range members { // each member waits until its own pages are free
		if err := c.do(ctx, name, nodeapi.Compact); err != nil {
			return err
		}
	}

	for _, name := range members {
		if err := c.check(ctx, name, roomToDefragment); err != nil {
			return err
		}
		c.fleet.Note("defragment: " + name)
		if err := c.do(ctx, name, nodeapi.Defragment); err != nil {
			return err
		}
	}

	if err := c.do(ctx, members[0], nodeapi.Disarm); err != nil {
		return err
	}

	for _, name := range members {
		if err := c.check(ctx, name, belowQuota); err != nil {
			return err
		}
	}
	return nil
}

func (c compaction) node(name string) transport.Node { return c.fleet.Named(c.plane.Node(name).Host) }

func (c compaction) do(ctx context.Context, name string, step nodeapi.ReclaimStep) error {
	defer c.fleet.Waiting(fmt.Sprintf("etcd on %s to %s", name, step))()
	return nodeapi.On(c.node(name)).Reclaim(ctx, nodeapi.ReclaimRequest{Step: step, ClusterID: c.plane.ClusterID, Revision: c.revision})
}

// check applies a rule to a new report of a member.
func (c compaction) check(ctx context.Context, name string, rule func(*topology.Report) error) error {
	answer := fleet.Ask(ctx, c.node(name), fleet.Timeout)
	if answer.Err != nil {
		return answer.Err
	}
	if err := rule(answer.Report); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// roomToDefragment requires space for a second database with the pages in use, and for the WAL. etcd crashes on a full disk.
func roomToDefragment(r *topology.Report) error {
	free, known := r.Data.FreeSpace()
	need := r.Health.DBInUse + safety.LogSpace
	switch {
	case !r.Health.Serves:
		return fmt.Errorf("%w: etcd is unhealthy: %s", ErrOutdated, r.Health.Error)
	case !known:
		return hint.New(fmt.Errorf("the free space in %s is not known", r.Data.Path), "defragment by hand: %s", hint.Help("nospace"))
	case free < need:
		err := fmt.Errorf("a defragmentation needs %s in %s, and %s are free", humanize.Bytes(uint64(need)), r.Data.Path, humanize.Bytes(uint64(free)))
		return hint.New(err, "free some space on that disk, and %s", hint.Again())
	}
	return nil
}

// belowQuota requires that a defragmented database has room to grow.
func belowQuota(r *topology.Report) error {
	if r.Data.QuotaUse > safety.NearlyFull {
		return ErrStillFull
	}
	return nil
}
