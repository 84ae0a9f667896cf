package archive

import (
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
)

// verdict returns the error of a restore if the newest state of a backup cannot be restored, and otherwise
// archivers.ErrNotCurrent if a backup is behind.
func (a *archiveStatus) verdict() error {
	for _, b := range a.Backups {
		if err := b.checkNewest(); err != nil {
			return err
		}
	}

	if len(a.Nodes) > 0 && a.Late {
		return hint.New(fmt.Errorf("%w: NOT ARCHIVING", archivers.ErrNotCurrent), "fix the cause that the output names; the archivers then continue by themselves")
	}
	for _, b := range a.Backups {
		if err := b.checkWriter(a.Time, len(a.Nodes) > 0); err != nil {
			return err
		}
	}
	return nil
}

// checkNewest returns an error if the newest state is known to be lost or refused. A backup that this machine cannot reach is not.
func (b listedBackup) checkNewest() error {
	why := b.err
	if b.Content != nil {
		why = b.Content.Refusal
	}

	err := fmt.Errorf("the newest state in %s cannot be restored: %w", b.Location, why)
	switch {
	case errors.Is(why, archive.ErrEmpty):
		err = fmt.Errorf("%w: %w", archivers.ErrNotCurrent, err)
	case errors.Is(why, archive.ErrForged), errors.Is(why, archive.ErrGap):
	case archive.IsVerdict(why):
		return err
	default:
		return nil
	}
	return hint.New(err, "a running archiver replaces missing objects within minutes. If this error remains, take a snapshot now: %s", hint.Plugin("save", "snapshot.db"))
}

// checkWriter returns an error if the nodes know the backup, but no longer write it. archiving is true if archivers run.
func (b listedBackup) checkWriter(now time.Time, archiving bool) error {
	switch {
	case b.Writer == nil:
	case b.Writer.By == inventory.ByCron && b.Writer.IsOverdue(now):
		return hint.New(fmt.Errorf("%w: %s is OVERDUE", archivers.ErrNotCurrent, b.Writer.Writers()), "to see why, run it there: sh %s", inventory.CronScript)
	case b.Writer.By == inventory.ByArchiver && !archiving:
		return hint.New(fmt.Errorf("%w: NOT ARCHIVING: no archiver runs", archivers.ErrNotCurrent), "to archive this cluster: %s", hint.Plugin("archive install", b.Writer.URL))
	}
	return nil
}
