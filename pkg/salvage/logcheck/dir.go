package logcheck

import (
	"context"
	"errors"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// CheckDir reads the complete database of a stopped member, and lets compare check it with its log. It returns an error that
// wraps [snapshot.ErrCorrupt] if the database is damaged. walDir is "" if the log is in dir.
func CheckDir(ctx context.Context, dir, walDir string, compare func(db *snapshot.File, walDir string, log *datadir.Info) error) error {
	d, err := datadir.Open(dir, datadir.Options{WALDir: walDir})
	if err != nil {
		return err
	}
	defer d.Close()

	log, err := datadir.ReadInfo(ctx, d.WALDir)
	if err != nil {
		return err
	}

	db, err := openUsed(d, log)
	if err != nil {
		return err
	}
	defer db.Close()

	if invalidMeta := checkMetaPages(db); invalidMeta != nil {
		if _, err := Compare(ctx, db, d.WALDir, log); err != nil {
			return err
		}
		return invalidMeta
	}
	if err := db.CheckStructure(ctx, nil); err != nil {
		return err
	}
	return compare(db, d.WALDir, log)
}

// openUsed opens the database with which etcd would start: its own, or one that it has just received from the leader.
func openUsed(d *datadir.Dir, log *datadir.Info) (*snapshot.File, error) {
	own, err := snapshot.OpenContext(context.Background(), d.DB)
	if err != nil {
		return nil, err
	}

	facts, err := own.Facts()
	if err == nil && log.Continues(facts.ConsistentIndex) {
		return own, nil
	}
	if err := errors.Join(err, own.Close()); err != nil {
		return nil, err
	}

	received, err := d.DBFor(facts.ConsistentIndex, log.SnapshotIndex)
	if err != nil {
		return nil, err
	}
	return snapshot.OpenContext(context.Background(), received)
}

// checkMetaPages returns an error if one of the two meta pages is invalid. That error is not ErrCorrupt, because etcd
// starts with the other page, and may lose nothing.
func checkMetaPages(db *snapshot.File) error {
	f, err := os.Open(db.Name())
	if err != nil {
		return err
	}
	defer f.Close()
	pages, err := boltfile.New(f, db.Size())
	if err != nil {
		return err
	}
	return errors.Join(pages.StaleMeta(), pages.Close())
}
