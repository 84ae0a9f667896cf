package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/disk"
	"github.com/etcd-restore/etcd-restore/internal/db/history"
	"github.com/etcd-restore/etcd-restore/pkg/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/internal/db/repair"
	"github.com/etcd-restore/etcd-restore/pkg/internal/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/internal/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/journal"
)

func (l *inspector) data(ctx context.Context) (d Data) {
	e := &l.facts.Etcd
	if e.Err != nil || e.StorageErr != nil {
		if r := l.facts.running; r != nil && r.StorageErr == nil {
			d.Found = l.findDataDirs(ctx) // etcd may have started with an empty directory, while its earlier data is in another one
			e = r
		}
	}
	switch other, managed := layout.Named(l.facts.Layout.Name); {
	case managed && (e.Err != nil || e.StorageErr != nil): // kubeadm's directories may be left over from an earlier installation
		d.Assumed = true
		if other.Data == "" {
			d.Err = fmt.Errorf("the data directory of %s is not known: %w", other.Name, cmp.Or(e.Err, e.StorageErr))
			return d
		}
		d.Dir = l.directory(other.Data)
	case e.Err != nil, e.StorageErr != nil:
		d.Assumed = true
		d.Found = l.findDataDirs(ctx)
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

// assume sets the directory that etcd used last, or else kubeadm's default.
func (l *inspector) assume(d *Data) {
	path := defaultData
	if len(d.Found) > 0 {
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
	wal := d.walDir()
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
	if err == nil && log.Term > log.LastTerm {
		d.EmptyTerm = log.Term
	}
	if err != nil || log.LastIndex >= d.Source.ConsistentIndex {
		return nil // etcd is writing to the log, so an error proves nothing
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

// defaultData is kubeadm's default data directory for etcd.
const defaultData = "/var/lib/etcd"

// Found is a data directory that was found without etcd's manifest.
type Found struct {
	Path, WAL string    // paths on the node; WAL is "" if the log is in Path
	Written   time.Time // when the database was last written
	Began     time.Time // when etcd or a restore created its content
	Source    evidence.Source

	Replaced  bool // a restore or a rejoin has given the node other data since it was written
	Unstarted bool // another program has restored it from a snapshot, and etcd has never written to it
}

// findDataDirs finds data directories of etcd without its manifest. The first one is the directory that etcd
// used last. That need not be the default path, because a restore creates another directory.
func (l *inspector) findDataDirs(ctx context.Context) (all []Found) {
	places := map[string]string{defaultData: ""} // log directories by data directory
	parents := map[string]bool{filepath.Dir(defaultData): true}
	unused := map[string]bool{}
	for _, r := range l.runs().Runs {
		part := partOf(r)
		for _, dirs := range []struct{ data, wal string }{{part.OldDataDir, part.OldWALDir}, {part.NewDataDir, part.NewWALDir}} {
			if dirs.data != "" {
				places[dirs.data] = dirs.wal
				parents[filepath.Dir(dirs.data)] = true
			}
		}
		if part.NewDataDir != "" && r.State.Outcome != journal.Complete && !r.State.Committed {
			unused[part.NewDataDir] = true // the run created it, but etcd was never started on it
		}
	}
	for _, p := range barrier.Read(l.runs().Runs).Earlier {
		if !p.Log { // in a mount point, the old data is below the path
			places[filepath.Join(p.Dir, "old-"+p.Run)] += ""
		}
	}
	for parent := range parents {
		entries, _ := os.ReadDir(l.node.Path(parent)) // a directory that cannot be read is skipped
		for _, e := range entries {
			if path := filepath.Join(parent, e.Name()); e.IsDir() && strings.Contains(e.Name(), "etcd") && !strings.Contains(e.Name(), ".part-") {
				places[path] += ""
			}
		}
	}
	for _, path := range l.movedAside() {
		places[path] += ""
	}
	for path, wal := range places {
		if info, err := os.Stat(datadir.DBPath(l.node.Path(path))); err == nil && !unused[path] && !l.storesEvents(ctx, path) {
			all = append(all, l.found(ctx, path, wal, info))
		}
	}
	slices.SortFunc(all, lastUsed)
	return all
}

// movedAside returns the directories next to the data directory that have its name with a suffix, such as /data/etcd.bak.
func (l *inspector) movedAside() (paths []string) {
	dir := l.facts.Data.Dir.Path
	if dir == "" || l.facts.Etcd.Runner().ByController() {
		return nil
	}
	entries, _ := os.ReadDir(l.node.Path(filepath.Dir(dir))) // a directory that cannot be read is skipped
	for _, e := range entries {
		suffix, found := strings.CutPrefix(e.Name(), filepath.Base(dir))
		if found && e.IsDir() && strings.IndexAny(suffix, ".-_") == 0 && !strings.Contains(suffix, ".part-") {
			paths = append(paths, dir+suffix)
		}
	}
	return paths
}

func (l *inspector) found(ctx context.Context, path, wal string, db fs.FileInfo) Found {
	f := Found{Path: path, WAL: wal, Written: db.ModTime(), Began: began(l.node.Path(path))}
	log := ""
	if wal != "" {
		log = l.node.Path(wal)
	}
	f.Source, _ = evidence.FromRunning(ctx, l.node.Path(path), log) // a database that cannot be read is still listed
	f.Unstarted = history.Unstarted(f.Source.ConsistentIndex, len(f.Source.Members))
	for _, r := range l.runs().Runs {
		if r.State.Outcome == journal.Complete || r.State.Committed {
			current, _ := partOf(r).After()
			isNew := current == path
			f.Replaced = !isNew && f.Began.Before(r.State.Begun) && f.Written.Before(r.State.Changed)
			f.Unstarted = f.Unstarted && !isNew
		}
	}
	return f
}

// lastUsed sorts directories by when etcd last used them, newest first. If two directories contain data of
// the same member, one of them may be a copy with a newer time. So the one with the higher raft index comes
// first.
func lastUsed(a, b Found) int {
	switch {
	case a.Unstarted && !b.Unstarted:
		return 1
	case b.Unstarted && !a.Unstarted:
		return -1
	}
	if a.Source.MemberID != 0 && a.Source.MemberID == b.Source.MemberID && a.Source.ClusterID == b.Source.ClusterID {
		if c := cmp.Compare(b.Source.ConsistentIndex, a.Source.ConsistentIndex); c != 0 {
			return c
		}
		return cmp.Compare(a.Path, b.Path)
	}
	return cmp.Or(b.Written.Compare(a.Written), cmp.Compare(a.Path, b.Path))
}

// partOf returns etcd's directories from the plan of a run. Restores and rejoins store them in the same format.
func partOf(r journal.Summary) barrier.Dirs {
	var plan struct{ Node barrier.Dirs }
	_ = json.Unmarshal(r.Plan, &plan) // plans of other kinds do not contain these fields
	return plan.Node
}
