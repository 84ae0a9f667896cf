package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

func (l *inspector) data(ctx context.Context) (d Data) {
	e := &l.facts.Etcd
	if !e.storageKnown() {
		if r := l.facts.running; r != nil && r.StorageErr == nil {
			l.search(ctx, &d) // etcd may have started with an empty directory, while its earlier data is in another one
			e = r
		}
	}

	other, managed := layout.Named(l.facts.Layout.Name)
	switch {
	case managed && !e.storageKnown(): // kubeadm's directories may be left over from an earlier installation
		d.Assumed = true
		if other.Data == "" {
			why := e.Err
			if why == nil {
				why = e.StorageErr
			}
			d.Err = fmt.Errorf("the data directory of %s is not known: %w", other.Name, why)
			return d
		}
		d.Dir = l.directory(other.Data)
	case !e.storageKnown():
		d.Assumed = true
		l.search(ctx, &d)
		l.assume(&d)
		if e.StorageErr != nil && len(d.Found) == 0 {
			d.Err = e.StorageErr
			return d
		}
	default:
		d.Dir = l.directory(e.Storage.Data.HostPath())
		if e.Storage.WAL != nil {
			wal := l.directory(e.Storage.WAL.HostPath())
			d.WAL = &wal
		}
	}

	if d.Dir.Err != nil {
		d.Err = d.Dir.Err
		return d
	}
	d.read(ctx)
	return d
}

// assume sets the directory that etcd used last, or else the one in the node's setup.
func (l *inspector) assume(d *Data) {
	path := l.facts.Setup.OrDefault().Etcd.DataDir
	if len(d.Found) > 0 && !d.Found[0].Replaced { // etcd has used other data since a replaced directory
		path = d.Found[0].Path
		d.Guessed = slices.ContainsFunc(d.Found[1:], func(f Found) bool { return !f.Replaced })
		if d.Found[0].WAL != "" {
			wal := l.directory(d.Found[0].WAL)
			d.WAL = &wal
		}
	}
	d.Dir = l.directory(path)
}

// read reads the database. If etcd is running and has locked the database, read does not disturb it.
// Otherwise, it reads the log, too.
func (d *Data) read(ctx context.Context) {
	if info, err := os.Stat(datadir.DBPath(d.Dir.Local)); err == nil {
		d.DBSize = info.Size()
	}
	d.Began = began(d.Dir.Local)
	d.Created = created(d.Dir.Local)
	d.Written = written(d.Dir.Local)
	wal := d.walDir()
	_, err := os.Stat(filepath.Join(cmp.Or(wal, datadir.WALDir(d.Dir.Local)), datadir.WALName(0, 0)))
	d.FirstSegment = err == nil

	d.Source, d.SourceErr = evidence.FromDataDir(ctx, d.Dir.Local, wal)
	d.Running = errors.Is(d.SourceErr, datadir.ErrInUse)
	switch {
	case d.Running:
		d.Source, d.SourceErr = evidence.FromRunning(ctx, d.Dir.Local, wal)
	case d.SourceErr != nil: // the log may be damaged or missing, so read only the database
		d.Source, _ = evidence.FromRunning(ctx, d.Dir.Local, wal)
	}
	d.Source.Name = d.Dir.Path
}

// checkTimeout limits the check of a database, because an etcd that starts meanwhile waits for its end.
const checkTimeout = 10 * time.Second

// checkData returns the value of Data.CheckErr.
func (l *inspector) checkData(ctx context.Context) error {
	d := &l.facts.Data
	switch {
	case d.Err != nil, d.SourceErr != nil:
		return nil
	case d.Running:
		return l.checkShortLog(ctx)
	case !l.cfg.CheckData:
		return errors.New("only status checks it")
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err := repair.CheckDir(ctx, d.Dir.Local, d.walDir())
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("the check takes more than %s", checkTimeout)
	}
	return err
}

// checkShortLog returns repair.ErrShortLog if an etcd that does not answer has a WAL that ends before its database, because
// the WAL was deleted or is an old copy. It skips its new entries as applied, and so does not finish its start. The function
// also sets Data.EmptyTerm.
func (l *inspector) checkShortLog(ctx context.Context) error {
	d := &l.facts.Data
	if !l.cfg.CheckData || l.facts.Live.Err == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	log, err := datadir.ReadInfo(ctx, cmp.Or(d.walDir(), datadir.WALDir(d.Dir.Local)))
	if err != nil {
		return nil // etcd is writing to the log, so an error proves nothing
	}

	if log.Term > log.LastTerm {
		d.EmptyTerm = log.Term
	}
	if log.LastIndex >= d.Source.ConsistentIndex {
		return nil
	}
	return fmt.Errorf("%w: it ends at entry %d, and the database has applied entry %d", repair.ErrShortLog, log.LastIndex, d.Source.ConsistentIndex)
}

// walDir returns the directory of the log, or "" if the log is in the data directory.
func (d *Data) walDir() string {
	if d.WAL == nil {
		return ""
	}
	return d.WAL.Local
}

// directory returns the properties of a directory of the node.
func (l *inspector) directory(path string) Directory {
	d := Directory{Path: path, Local: l.node.Path(path)}
	if err := d.stat(); err != nil {
		d.Err = fmt.Errorf("%s: %w", path, err)
		return d
	}
	d.Size = disk.SizeOf(d.Local)
	return d
}
