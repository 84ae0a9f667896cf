package archivers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
)

// PlanForSet is Plan for the archiver of a StatefulSet. cfg has its pod.
func PlanForSet(ctx context.Context, w fleet.Workstation, a statefulset.Archiver, cfg archivepods.Config) (_ *Installation, err error) {
	in := &Installation{Config: cfg, workstation: w, explain: a.Explain, begun: time.Now()}
	in.confirm = func(ctx context.Context) error { return awaitWriting(ctx, a) }
	if in.Cluster, err = a.Objects(); err != nil {
		return nil, err
	}
	in.Before, err = in.Cluster.Installation(ctx)
	return in, a.Explain(err)
}

// awaitWriting waits until the archiver writes, or sees that another one does. Its pod is ready before that if it replaces
// an archiver, because the archive is recent.
func awaitWriting(ctx context.Context, a statefulset.Archiver) error {
	var first *time.Time // up to which the archive reached at the first answer
	why := "the archiver does not answer"
	for {
		state, err := a.State(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			why = err.Error()
		case state == nil:
			why = "another user or program has deleted the Deployment"
		case state.Status.Trouble != "":
			why = state.Status.Trouble
		case state.Status.Until == nil:
			why = "the first snapshot is not stored yet"
		case state.Status.Writing:
			return nil
		case first != nil && state.Status.Until.After(*first): // another archiver writes
			return nil
		default:
			first = state.Status.Until
			why = "the archiver is on standby for another archiver, which is not writing"
		}

		if !task.Wait(ctx, time.Second) {
			if errors.Is(ctx.Err(), context.Canceled) {
				return ctx.Err()
			}
			return hint.New(fmt.Errorf("%w: %s", archivepods.ErrNotArchiving, why), "see why: %s", a.Logs())
		}
	}
}

// setArchiver is the name of a StatefulSet's archiver in a Status.
const setArchiver = "archiver"

// StatusOfSet returns the state of an archive with the one archiver of a StatefulSet. It needs no files for new machines.
func StatusOfSet(url string, s inventory.ArchiverStatus, now time.Time) *Status {
	return &Status{
		URL: url, Time: now, Until: s.Until, Revision: s.Revision, Late: s.Late(now), Proven: s.Proven, Drilled: s.Drilled,
		Nodes: []Archiver{{setArchiver, s}}, Risks: s.Risks,
	}
}
