package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// member is a data directory and its content.
type member struct {
	Source
	dir    *datadir.Dir
	pieces []*datadir.Info // readable parts of its log; more than one if the log is damaged in the middle
	own    database        // the database that etcd would use

	found       []string // notes about other databases in its directory
	hasUnusedDB bool     // its db has no keys, and none of those databases was chosen instead

	recreated   *schema.Loss // its db has replaced a deleted one, see [repair.LossIfRecreated]; nil: nothing shows that
	appliedFrom uint64       // etcd has skipped entries before this one, see [repair.AppliedFrom]; 0: none

	reachedIndex    uint64       // consistent index of its db, if that was rejected
	reachedRevision int64        // revision of the last record in its db, if the structure of that is intact
	reach           repair.Reach // according to all pages of its db

	log      *datadir.Info // the last piece, extended with earlier entries from other pieces and members
	walDirs  []string      // directories of the logs that contain these entries, in order
	database               // the database on which the log is replayed

	members []schema.Member // of the cluster, at the end of the log

	noVote string // why the end of its log cannot be trusted; "": it can
	forgot bool   // it was started on an empty disk
}

// votes reports whether the member's log has all entries that the member has acknowledged.
func (m *member) votes() bool { return m.noVote == "" && !m.forgot }

// examine reads a data directory, and keeps it locked until close. A damaged or missing db is not an error,
// because the log next to it still has a vote. db replaces the db in the directory, unless it is "".
func examine(ctx context.Context, cfg Config, src Source, db string) (*member, error) {
	dir, err := datadir.Open(src.Dir, datadir.Options{WALDir: src.WALDir, LogOnly: true})
	if err != nil {
		return nil, withoutLog(ctx, cfg, src, err)
	}

	m := &member{Source: src, dir: dir}
	if err := m.readBest(ctx, db); err != nil {
		m.close()
		return nil, withoutLog(ctx, cfg, src, err)
	}

	m.forgot = m.lostItsData()
	err = m.checkOrigin(ctx)
	if errors.Is(err, ErrConflict) && len(cfg.Sources) == 1 && m.own.db == dir.DB {
		err = m.offerHalves(ctx, cfg, err)
	}
	if err == nil {
		err = m.readReach(ctx)
	}
	if err != nil {
		m.close()
		return nil, addHint(err)
	}
	return m, nil
}

// readBest reads the log, and the db at path. If path is "", it reads the db in the directory, which may have been renamed.
func (m *member) readBest(ctx context.Context, path string) error {
	if path != "" {
		return m.read(ctx, path)
	}

	if err := m.read(ctx, m.dir.DB); err != nil {
		return err
	}

	renamed, err := m.findRenamed(ctx)
	if err != nil {
		return err
	}
	if renamed == "" {
		return nil
	}
	return m.read(ctx, renamed)
}

// read reads the log, and the db at path.
func (m *member) read(ctx context.Context, path string) (err error) {
	if m.own, err = readDB(path); err != nil {
		return err
	}

	log, err := datadir.Survey(ctx, m.dir.WALDir, m.own.applied())
	if err != nil {
		return err
	}

	// The member may have received a newer db from the leader, and stopped before it replaced its own. The
	// log shows this.
	received, missing := m.dir.DBFor(m.own.applied(), log.SnapshotIndex)
	ownUsable := m.own.dbErr == nil && log.Continues(m.own.applied())
	if missing == nil && received != m.dir.DB && !ownUsable {
		db, err := readDB(received)
		if err != nil {
			return err
		}
		if db.dbErr == nil || m.own.dbErr != nil {
			m.own = db
		}

		if log.Damage != nil { // with the newer db, fewer entries of the log are needed
			if log, err = datadir.Survey(ctx, m.dir.WALDir, m.own.applied()); err != nil {
				return err
			}
		}
	}

	m.own.owner = log.MemberID
	m.resetWithLog(log)
	return nil
}

// resetWithLog splits the member's own log into its readable pieces, and then resets the member.
func (m *member) resetWithLog(log *datadir.Info) {
	m.pieces = []*datadir.Info{log}
	for log.Damage != nil && log.Damage.Behind != nil {
		log = log.Damage.Behind
		m.pieces = append(m.pieces, log)
	}
	m.reset()
}

// reset removes everything that was taken from other members. It selects the last piece of the log and the member's own
// database, and determines again whether the member has a vote.
func (m *member) reset() {
	m.log = m.pieces[len(m.pieces)-1]
	m.walDirs = []string{m.dir.WALDir}
	m.database = m.own
	m.noVote = m.whyNoVote()
}

// intact reports whether the member's own db has passed all checks, and its complete log can be read.
func (m *member) intact() bool {
	return m.own.dbErr == nil && m.pieces[0].Damage == nil && m.pieces[0].Continues(m.own.applied()) && m.reach.BeyondLog == ""
}

// hasFirstSegment reports whether etcd has not purged any part of the log yet.
func (m *member) hasFirstSegment() bool {
	_, err := os.Stat(filepath.Join(m.dir.WALDir, datadir.WALName(0, 0)))
	return !errors.Is(err, fs.ErrNotExist)
}

// addHint adds a hint to an error that has none.
func addHint(err error) error {
	switch {
	case hint.Of(err) != "":
		return err
	case errors.Is(err, fs.ErrPermission):
		return hint.New(err, "run it as the owner of the directory, or as root")
	case errors.Is(err, boltfile.ErrUnreadable), isReadError(err):
		return hint.New(err, "copy the files to another disk with ddrescue, which writes zeros for bad sectors, and salvage the copy")
	case errors.Is(err, datadir.ErrNotDataDir):
		return hint.New(err, "give the --data-dir of a stopped member, or omit the member if its data is lost")
	case errors.Is(err, datadir.ErrCorrupt):
		return hint.New(err, "this WAL cannot be used: omit the directory, or restore the last snapshot")
	}
	return err
}

// isReadError reports whether a disk has failed to read a file.
func isReadError(err error) bool {
	failure, is := errors.AsType[*fs.PathError](err)
	return is && failure.Op == "read" && errors.Is(err, syscall.EIO)
}

// withoutLog adds a hint with the command for a directory that only has a db.
func withoutLog(ctx context.Context, cfg Config, src Source, err error) error {
	if !errors.Is(err, datadir.ErrNotDataDir) && !errors.Is(err, datadir.ErrCorrupt) {
		return addHint(err)
	}

	if dir := filepath.Join(src.Dir, "..", "..", ".."); len(cfg.Sources) == 1 && datadir.DBPath(dir) == filepath.Clean(src.Dir) {
		cfg.Sources = []Source{{Dir: dir, WALDir: src.WALDir}}
		return hint.New(err, "give the data directory, so that its WAL is used, too: %s", command(cfg, nil))
	}
	if logs := logsIn(string(datadir.MemberDirOf(src.Dir))); len(logs) == 1 && errors.Is(err, datadir.ErrNotDataDir) && src.WALDir == "" {
		err = fmt.Errorf("%w; %s has a WAL", err, logs[0])
	}

	path := datadir.MemberDirOf(src.Dir).DB()
	others := slices.DeleteFunc(slices.Clone(cfg.Sources), func(other Source) bool { return other == src })
	hasKeys, keysErr := repair.HasKeys(ctx, path)
	if hasKeys && len(others) == 0 {
		err = fmt.Errorf("%w%.0w", err, errOnlyDatabase)
	}

	db, dbErr := readDB(path)
	if dbErr == nil && db.dbErr == nil {
		db.dbErr = db.checkStructure(ctx)
	}

	damaged := isDamage(db.dbErr) && len(others) == 0 && keysErr == nil
	switch {
	case damaged && hasKeys:
		return hint.New(err, "give the WAL as DIR,WAL-DIR; if it is lost, search the damaged database: %s", command(cfg, []Need{NeedDataLoss}))
	case damaged:
		return nothingLeft(err)
	case dbErr != nil || db.dbErr != nil:
		return addHint(err)
	case len(others) == 0:
		return hint.New(err, "give the WAL as DIR,WAL-DIR; if it is lost, restore the database,\n"+
			"which may lack the last writes; add your --name, --initial-cluster and\n"+
			"--initial-advertise-peer-urls to: %s", restoreCommand(path))
	}

	cfg.Sources = others
	cfg.Base = cmp.Or(cfg.Base, path)
	return hint.New(err, "give the WAL as DIR,WAL-DIR; if it is lost, use only the database: %s", command(cfg, nil))
}

// restoreCommand returns the command that restores the db of a member without its log.
func restoreCommand(db string) hint.Command {
	return hint.SnapshotX("restore", db).Switch("skip-hash-check").Flag("bump-revision=", bumpFor(db))
}

// bumpFor returns the value of --bump-revision for the database at path: short if it is known that the data is not
// that of Kubernetes.
func bumpFor(path string) string {
	f, err := snapshot.OpenContext(context.Background(), path)
	if err != nil {
		return "auto"
	}
	defer f.Close()
	if kubernetes, err := f.Kubernetes(); kubernetes || err != nil {
		return "auto"
	}
	return "short"
}

func (m *member) close() { _ = m.dir.Close() } // ignore the error, because the files were only read

func (m *member) whyNoVote() string {
	applied := max(m.applied(), m.reachedIndex)
	switch {
	case m.log.Damage != nil && m.log.Damage.CutShort:
		return fmt.Sprintf("its WAL is damaged: %s", m.log.Damage.At)
	case m.log.Interrupted():
		return fmt.Sprintf("its WAL ends within a write (%s), in a file that is shorter than usual: its disk was full, or a copy of it was interrupted", m.log.TornAt)
	case m.log.LastIndex < applied:
		return fmt.Sprintf("its WAL ends at entry %d, but its db at entry %d", m.log.LastIndex, applied)
	case m.log.LastIndex < m.log.Commit:
		return fmt.Sprintf("its WAL ends at entry %d, but records that entry %d is committed", m.log.LastIndex, m.log.Commit)
	}
	return m.reach.BeyondLog
}

// commit returns the last entry that this member knows to be committed. The log records commits later than
// entries, but all entries in the db were committed.
func (m *member) commit() uint64 { return max(m.log.Commit, m.applied(), m.reachedIndex) }

// last returns the term and index of the last entry in the log, or in the db if that one is later.
func (m *member) last() (term, index uint64) {
	if m.log.LastIndex >= m.applied() {
		return m.log.LastTerm, m.log.LastIndex
	}
	return max(m.log.LastTerm, m.facts.Term), m.applied()
}

// ahead reports whether the log of m is more recent than that of other, by Raft's rule.
func (m *member) ahead(other *member) bool {
	term, index := m.last()
	otherTerm, otherIndex := other.last()
	return safety.LogEnd{Term: term, Index: index}.Compare(safety.LogEnd{Term: otherTerm, Index: otherIndex}) > 0
}

// name returns the name of the member with this ID, or the ID if it has no name.
func (m *member) name(id uint64) string {
	for _, known := range slices.Concat(m.members, m.facts.Members) { // a removed member is only in m.facts.Members
		if known.ID == id && known.Name != "" {
			return known.Name
		}
	}
	return strconv.FormatUint(id, 16)
}

// step is a valid entry and the request in it, or nil if there is none.
type step struct {
	entry   *raftpb.Entry
	request *pb.InternalRaftRequest
}

// stepsAhead is how many entries are read in advance. It is small, because entries can be large.
const stepsAhead = 32

// reading is a log that is being read in the background. err must only be read after steps was closed.
type reading struct {
	steps chan step
	err   error
}

// readSteps starts to read a range of entries of the log. It stops when ctx ends.
func (m *member) readSteps(ctx context.Context, from, to uint64) *reading {
	r := &reading{steps: make(chan step, stepsAhead)}
	go func() {
		defer close(r.steps)
		r.err = m.sendSteps(ctx, from, to, r.steps)
	}()
	return r
}

func (m *member) sendSteps(ctx context.Context, next, to uint64, steps chan<- step) (err error) {
	for _, dir := range m.walDirs {
		if next, err = m.sendFrom(ctx, dir, next, to, steps); err != nil {
			return err
		}
	}
	if next <= to {
		return fmt.Errorf("%w: WAL %s: entry %d is missing", datadir.ErrCorrupt, m.dir.WALDir, next)
	}
	return nil
}

// sendFrom sends the entries in one of the logs, and returns the index of the next entry to send.
func (m *member) sendFrom(ctx context.Context, dir string, next, to uint64, steps chan<- step) (uint64, error) {
	r, err := datadir.NewReader(dir)
	if err != nil {
		return next, err
	}
	defer r.Close()

	r.SeekEntry(next)
	for next <= to {
		rec, err := r.Next()
		switch {
		case errors.Is(err, datadir.ErrCorrupt) && r.Resume(): // Survey has already reported this damage
			continue
		case errors.Is(err, io.EOF), errors.Is(err, datadir.ErrCorrupt):
			return next, nil
		case err != nil:
			return next, err
		case rec.Entry == nil || rec.Entry.GetIndex() != next || !m.log.Stands(rec.Entry):
			continue
		}

		st, err := newStep(rec.Entry)
		if err != nil {
			return next, fmt.Errorf("WAL %s: entry %d: %w", dir, next, err)
		}
		select {
		case steps <- st:
			next++
		case <-ctx.Done():
			return next, ctx.Err()
		}
	}
	return next, nil
}

// newStep decodes an entry. The first entry of a new leader has no data.
func newStep(e *raftpb.Entry) (st step, err error) {
	st.entry = e
	if e.GetType() == raftpb.EntryNormal && len(e.Data) > 0 {
		st.request, err = datadir.DecodeRequest(e.Data)
	}
	return st, err
}
