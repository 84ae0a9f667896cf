package noderun

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
)

// PutBarriers moves the old data aside, and puts a barrier at each path that etcd no longer uses (I11). It is a step
// after the commit point, because a rollback needs the old data in its place.
func (m *Machine) PutBarriers(ctx context.Context) error {
	runs, err := journal.List(filepath.Dir(m.Run.Dir()))
	if err != nil {
		return err
	}

	// Names of runs begin with the time, so this one is not the last if the clock was set back.
	history := barrier.Read(slices.DeleteFunc(runs, func(r journal.Summary) bool { return r.Name == m.Run.Name }))
	history.Add(m.Run.Plan())

	own := func(p barrier.Path) bool { return p.Dir == m.Part.OldData || p.Dir == m.Part.OldWAL }
	if err := history.Put(ctx, m.FS, own); err != nil {
		return err
	}

	// The disk of a path from years ago may be broken. That must not stop this run, and status reports the path.
	_ = history.Put(ctx, m.FS, func(p barrier.Path) bool { return !own(p) })
	return ctx.Err()
}

// OldDirs returns where the old data and the old log are after the run with this ID was committed. log is "" if it
// is in data.
func OldDirs(p *Part, id string) (data, log string) {
	if p.Mode == ModeSwap {
		return p.NewData, p.NewWAL
	}
	return barrier.Path{Dir: p.OldData, Run: id}.Old(), barrier.Path{Dir: p.OldWAL, Log: true, Run: id}.Old()
}
