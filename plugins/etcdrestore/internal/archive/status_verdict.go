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

// verdict returns archivers.ErrNotCurrent if a backup is behind, or if its newest state cannot be restored.
func (a *archiveStatus) verdict() error {
	if len(a.Nodes) > 0 && a.Late {
		return hint.New(fmt.Errorf("%w: NOT ARCHIVING", archivers.ErrNotCurrent), "fix the cause that the output names; the archivers then continue by themselves")
	}
	for _, b := range a.Backups {
		if err := b.checkNewest(); err != nil {
			return err
		}
		if err := b.checkWriter(a.Time, len(a.Nodes) > 0); err != nil {
			return err
		}
	}
	return nil
}

// checkNewest returns an error if the newest state is known to be lost. A backup that this machine cannot reach is not.
func (b listedBackup) checkNewest() error {
	var why string
	switch {
	case b.Content != nil:
		why = b.Content.Unrestorable
	case isUnrestorable(b.err):
		why = b.Error
	}
	if why == "" {
		return nil
	}
	return hint.New(fmt.Errorf("%w: the newest state in %s cannot be restored: %s", archivers.ErrNotCurrent, b.Location, why),
		"a running archiver replaces missing objects within minutes. If this error remains, take a snapshot now: %s", hint.Plugin("save", "snapshot.db"))
}

// isUnrestorable reports whether the error of a listing shows that the archive has no state that can be restored.
func isUnrestorable(err error) bool {
	return errors.Is(err, archive.ErrEmpty) || errors.Is(err, archive.ErrForged) || errors.Is(err, archive.ErrGap)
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
