package salvage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// This file handles directories whose database and log were not written together, because a user has replaced or renamed one.

// checkOrigin rejects the member's own db if it is stale, restored or damaged. It returns an error that wraps ErrConflict
// if the db and the log belong to different clusters.
func (m *member) checkOrigin(ctx context.Context) (err error) {
	if stale := repair.CheckOwner(m.own.db, m.log.MemberID); errors.Is(stale, snapshot.ErrCorrupt) {
		m.own = database{db: m.own.db} // its index belongs to another log
		return m.rejectDB(ctx, stale)
	}

	if m.own.dbErr == nil {
		m.own.origin, err = repair.ReadOrigin(ctx, m.own.db, m.firstPiece(), m.own.applied())
		if err != nil {
			return err
		}
	}

	otherMembers := m.checkOwn()
	switch {
	case m.own.origin.Restored != nil:
		return m.rejectDB(ctx, m.own.origin.Restored)
	case errors.Is(otherMembers, ErrConflict) && !logcheck.SinceEmpty(m.log):
		return m.rejectIfRestored(ctx, otherMembers)
	case otherMembers != nil:
		return otherMembers
	case m.own.origin.Foreign:
		return conflict("%s has keys that the WAL of %s has not written, although that WAL begins without keys", m.own.db, m.Dir)
	}
	return m.checkDB(ctx)
}

// rejectIfRestored handles a db that lists other members than the log. If it has writes of the log, it was restored with another
// token, and a repair can join both. Otherwise rejectIfRestored returns conflict.
func (m *member) rejectIfRestored(ctx context.Context, conflict error) error {
	index, err := repair.LastWrite(ctx, m.own.db, m.firstPiece())
	if err != nil {
		return err
	}
	if index == 0 {
		return conflict
	}

	m.own = database{db: m.own.db} // its index belongs to another log
	return m.rejectDB(ctx, fmt.Errorf("%.0w%s has writes of the WAL, but lists other members: it may be from a restore of a snapshot",
		snapshot.ErrCorrupt, m.own.db))
}

// offerHalves adds the commands that use only the db or only the log to the error of checkOrigin for the only directory.
func (m *member) offerHalves(ctx context.Context, cfg Config, conflict error) error {
	writes, err := m.firstPiece().Writes(ctx)
	if err != nil && !errors.Is(err, datadir.ErrCorrupt) {
		return err
	}
	onlyDatabase := command(cfg, []Need{NeedDataLoss})
	if len(writes) == 0 {
		return hint.New(fmt.Errorf("%w%.0w", conflict, errOnlyDatabase), "if etcd has replaced a lost WAL, use only the database: %s", onlyDatabase)
	}
	return hint.New(fmt.Errorf("%w; the database is at revision %d, and the WAL has %d writes%.0w", conflict, m.own.revision, len(writes), errOnlyDatabase),
		"if the database was replaced, use only the WAL: %s\nif etcd has replaced a lost WAL, use only the database: %s", m.logOnlyCommand(cfg), onlyDatabase)
}

// logOnlyCommand returns the command that salvages the member's log without its db, and leaves its directory unchanged.
func (m *member) logOnlyCommand(cfg Config) hint.Advice {
	const empty = "wal-only"
	cfg.Base = ""
	cfg.Sources = []Source{{Dir: empty, WALDir: m.dir.WALDir}}
	return hint.Advise("mkdir -p %s/snap && %s", empty, command(cfg, nil))
}

// checkShift replays the log, if only that shows whether the chosen database fits the revisions that clients have seen.
func (e *election) checkShift(ctx context.Context, cfg Config) error {
	w := e.winner
	if w.dbErr != nil || !w.origin.MayShift {
		return nil
	}

	if err := w.checkVersions(); err != nil {
		return err
	}
	if e.draft.out == nil {
		if err := e.replay(ctx, cfg); err != nil {
			return err
		}
	}

	doubt, err := repair.ShiftDoubt(ctx, e.draft.out.Part(), w.logForRepair(), e.target(cfg))
	if err != nil {
		return err
	}
	if doubt == "" {
		return nil
	}

	if !w.origin.Repeats || w.db != w.own.db {
		w.origin.Doubt = doubt
		return nil
	}

	// The replay has repeated writes of the db. A repair begins after them.
	e.discardDraft()
	return w.rejectDB(ctx, fmt.Errorf("%.0w%s: %s", snapshot.ErrCorrupt, w.db, w.origin.Doubt))
}

// checkBaseOrigin returns an error if the base is a restored database that already has writes of the log.
func (m *member) checkBaseOrigin(ctx context.Context) error {
	origin, err := repair.ReadOrigin(ctx, m.db, m.logForRepair(), m.applied())
	if err != nil {
		return err
	}
	if !origin.Repeats {
		m.origin.MayShift = origin.MayShift // the user has chosen this base, so that a lack of proof is no doubt
		return nil
	}
	return hint.New(fmt.Errorf("%w: the base %s is at entry %d, but has the values of later entries", ErrConflict, m.db, m.applied()),
		"if it is from a restore, give the snapshot itself as --base")
}

// findRenamed looks for other databases in the directory of a member whose db has no keys. It chooses the one with the newest
// write of the log, and only names the others. It returns "" if it chooses none.
func (m *member) findRenamed(ctx context.Context) (chosen string, err error) {
	if m.own.dbErr == nil && m.own.revision >= firstChange {
		return "", nil
	}
	if hasKeys, err := repair.HasKeys(ctx, m.own.db); hasKeys || err != nil {
		return "", ctx.Err() // later checks report a db that cannot be read
	}

	var found []string
	var newest uint64
	for _, path := range m.otherFiles() {
		if hasKeys, _ := repair.HasKeys(ctx, path); !hasKeys { // a file that cannot be read is of no use
			continue
		}

		found = append(found, path)
		index, err := repair.LastWrite(ctx, path, m.logForRepair())
		if err != nil {
			return "", err
		}
		if index > newest {
			chosen = path
			newest = index
		}
	}

	for _, path := range found {
		if path == chosen {
			m.found = append(m.found, fmt.Sprintf("%s is used as the database, because it has writes of the WAL, and %s has no keys", path, m.dir.DB))
		} else {
			m.found = append(m.found, fmt.Sprintf("%s also has keys, but is not used: if it is the database of this member, give it as --base", path))
		}
	}
	m.hasUnusedDB = len(found) > 0 && chosen == ""
	return chosen, ctx.Err()
}

// otherFiles returns the regular files that may be a renamed db: those in the data directory, in its subdirectory member,
// and in any subdirectory of that one except the log. It omits etcd's own files, and directories that cannot be read.
func (m *member) otherFiles() (paths []string) {
	member := filepath.Dir(m.dir.SnapDir)
	dirs := slices.Compact([]string{filepath.Clean(m.Dir), member})
	below, _ := os.ReadDir(member)
	for _, entry := range below {
		dirs = append(dirs, filepath.Join(member, entry.Name()))
	}

	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir)
		for _, entry := range entries {
			path := filepath.Join(dir, entry.Name())
			if entry.Type().IsRegular() && path != m.own.db && !isEtcdFile(entry.Name()) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// isEtcdFile reports whether etcd gives this name to a part of its log, or to a file that it has received or not finished.
func isEtcdFile(name string) bool {
	return slices.ContainsFunc([]string{"*.wal", "*.snap", "*.snap.db", "[01].tmp", "db.tmp.[0-9]*", "tmp[0-9]*"}, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, name) // the patterns are valid
		return matches
	})
}

// otherLogs returns a note for each directory in the member's data directory that may be its renamed log, or contain it.
func (e *election) otherLogs(m *member) (notes []string) {
	member := filepath.Dir(m.dir.SnapDir)
	for _, dir := range logsIn(member) {
		if disk.Resolve(dir) != disk.Resolve(m.dir.WALDir) {
			notes = append(notes, fmt.Sprintf("%s also has a WAL, but is not used: if it is the WAL of this member, give the directory as %s,%[1]s", dir, m.Dir))
		}
	}

	// A member of a larger cluster gets its data back from the leader. A single member begins a new history.
	wasAlone := slices.ContainsFunc(e.configurations, func(c datadir.Configuration) bool { return len(c.Voters) == 1 })
	beganEmpty := m.own.revision < firstChange || wasAlone && logcheck.SinceEmpty(m.log)
	if !beganEmpty || filepath.Clean(m.Dir) == member {
		return notes
	}

	// etcd may have started empty after the user has renamed its directory member.
	entries, _ := os.ReadDir(m.Dir) // datadir.Open has just read it
	for _, entry := range entries {
		if dir := filepath.Join(m.Dir, entry.Name()); dir != member && len(logsIn(dir)) > 0 {
			notes = append(notes, fmt.Sprintf("%s also has data, but is not used: if it is that of this member, give it instead of %s", dir, m.Dir))
		}
	}
	return notes
}

// logsIn returns the subdirectories of dir that have segments of a log. It omits those that cannot be read.
func logsIn(dir string) (logs []string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		files, _ := os.ReadDir(path)
		if slices.ContainsFunc(files, func(file os.DirEntry) bool { return filepath.Ext(file.Name()) == ".wal" }) {
			logs = append(logs, path)
		}
	}
	return logs
}

// baseAsDatabase returns the base if it is damaged, and the only directory has no db with keys. That directory can then use it
// as its db, and repair it. Otherwise baseAsDatabase returns "".
func baseAsDatabase(ctx context.Context, cfg Config) string {
	if cfg.Base == "" || len(cfg.Sources) != 1 {
		return ""
	}
	if hasKeys, err := repair.HasKeys(ctx, datadir.MemberDirOf(cfg.Sources[0].Dir).DB()); hasKeys || err != nil {
		return ""
	}

	if !isDamage(tryBase(ctx, cfg.Base)) {
		return ""
	}
	if hasKeys, _ := repair.HasKeys(ctx, cfg.Base); !hasKeys { // useBase reports the error
		return ""
	}
	return cfg.Base
}

// checkFiltered returns an error if only the log is left, and a tool has removed its keys. "etcdctl backup" removes the requests
// of the v3 API, and also the entries that add the first members, with which each real log begins. If there are keys of
// the v2 API, checkFiltered only sets e.filtered, so that the report shows how to save them.
func (e *election) checkFiltered(ctx context.Context) error {
	w := e.winner
	hasFounder := len(w.log.ConfChanges) > 0 && w.log.ConfChanges[0].GetIndex() == 1
	damaged := w.pieces[0].Damage != nil // the first entries and the writes may be in the unreadable part
	if w.db != "" || hasFounder || damaged {
		return nil
	}

	writes, err := w.logForRepair().Writes(ctx)
	if err != nil {
		return err
	}
	if len(writes) > 0 {
		return nil
	}

	e.filtered = fmt.Sprintf("%s has no keys of etcd's v3 API: it may be from etcdctl backup, which removes them unless it has --with-v3", w.Dir)
	if w.dir.V2Keys(w.log) != "" {
		return nil
	}
	return hint.New(fmt.Errorf("%s: %w", e.filtered, w.own.dbErr), "give the data directory of a member, or restore a snapshot")
}
