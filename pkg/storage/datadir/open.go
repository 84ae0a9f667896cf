package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Options tell Open where to find the parts of a data directory.
type Options struct {
	WALDir  string // the member's --wal-dir; "": the log is in the data directory
	LogOnly bool   // the db may be missing
}

// Dir is a data directory that no etcd is using.
type Dir struct {
	DB      string // path of member/snap/db, but see DBFor
	SnapDir string
	WALDir  string

	lock *os.File
}

// Open finds the parts of the data directory of a stopped member. dir can also be the directory member in it.
//
// If a running etcd has the exclusive lock on the db, Open returns ErrInUse. It takes a shared lock, so that
// an etcd that is started before Close waits, and does not change the files. Other programs that only read
// can have a shared lock at the same time, for example bbolt in read-only mode.
func Open(dir string, opts Options) (*Dir, error) {
	d, err := find(dir, opts)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	d.lock, err = lockShared(d.DB)
	logWithoutDB := opts.LogOnly && errors.Is(err, fs.ErrNotExist)
	if err != nil && !logWithoutDB {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	if err := logLocked(d.WALDir); err != nil { // the log may belong to another member than the db
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), d.Close())
	}
	return d, nil
}

// InUse returns ErrInUse if a running etcd has locked dir, which is a data directory or the directory of a
// log. It does not check a log outside of the data directory.
func InUse(dir string) error {
	if member, err := findMember(dir); err == nil {
		f, err := lockShared(member.DB())
		if errors.Is(err, ErrInUse) {
			return err
		}
		if err == nil {
			durable.Release(f)
		}
		dir = member.WAL()
	}
	return logLocked(dir)
}

// Close releases the lock.
func (d *Dir) Close() error {
	if d.lock == nil { // there is no db
		return nil
	}
	return durable.Release(d.lock)
}

// DBFor returns the path of the db that etcd would use when it starts. Usually, that is d.DB. But a member
// that receives a db from the leader first stores it in a separate file. If the member stopped before it
// replaced its own db with that file, its raft snapshot has a higher index than the consistent index in d.DB.
func (d *Dir) DBFor(consistentIndex, snapshotIndex uint64) (string, error) {
	if snapshotIndex <= consistentIndex {
		return d.DB, nil
	}
	received := filepath.Join(d.SnapDir, fmt.Sprintf("%016x.snap.db", snapshotIndex))
	if _, err := os.Stat(received); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	} else if err != nil {
		return "", fmt.Errorf("%w: the db ends at entry %d, its raft snapshot is at %d, and there is no db for that snapshot: %w",
			ErrIncomplete, consistentIndex, snapshotIndex, err)
	}
	return received, nil
}

func find(dir string, opts Options) (*Dir, error) {
	member, err := findMember(dir)
	if err != nil {
		return nil, err
	}

	d := &Dir{SnapDir: member.Snap(), WALDir: member.WAL(), DB: member.DB()}
	if opts.WALDir != "" {
		d.WALDir = opts.WALDir
	}

	if err := require(d.DB, fs.FileMode.IsRegular, "a regular file"); err != nil && !(opts.LogOnly && errors.Is(err, fs.ErrNotExist)) {
		return nil, err
	}
	if err := require(d.WALDir, fs.FileMode.IsDir, "a directory"); err != nil {
		return nil, hint.New(err, "if etcd ran with --wal-dir, give that directory too")
	}
	return d, nil
}

// findMember returns the directory member, given a data directory or the directory member itself.
func findMember(dir string) (MemberDir, error) {
	if err := require(dir, fs.FileMode.IsDir, "a directory"); err != nil {
		return "", err
	}

	names, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}

	has := make(map[string]bool)
	for _, e := range names {
		if e.Name() == "member" && e.Type().IsRegular() {
			return "", hint.New(fmt.Errorf("%w: it has no data, only the barrier at a path that etcd had before a restore", ErrNotDataDir),
				"show where the data is now: %s", hint.OnNode("status"))
		}
		has[e.Name()] = true
	}

	switch {
	case has["member"], has["snap"]:
		return MemberDirOf(dir), nil
	case len(names) == 0:
		return "", fmt.Errorf("%w: it is empty", ErrNotDataDir)
	default:
		return "", hint.New(fmt.Errorf("%w: it has no member directory", ErrNotDataDir),
			"give the value of etcd's --data-dir")
	}
}

// require checks that path is the expected kind of file. If it cannot be accessed, the error is not
// ErrNotDataDir, because it may be the right one.
func require(path string, is func(fs.FileMode) bool, what string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", ErrNotDataDir, err)
	case err != nil:
		return err
	case !is(info.Mode()):
		return fmt.Errorf("%w: %s is not %s", ErrNotDataDir, path, what)
	}
	return nil
}

// lockShared takes the lock with which every etcd since 3.0 protects its db, in shared mode and without
// waiting. This does not change the file.
func lockShared(db string) (*os.File, error) {
	f, err := os.Open(db)
	if err != nil {
		return nil, err
	}
	err = durable.LockShared(f)
	if err == nil {
		return f, nil
	}
	f.Close()
	if errors.Is(err, durable.ErrLocked) {
		return nil, hint.New(fmt.Errorf("%w: it holds the lock on %s", ErrInUse, db), "stop that etcd first; while it runs, save a snapshot from it instead")
	}
	return nil, fmt.Errorf("check the lock on %s to find out whether an etcd is running: %w", db, err)
}

// logLocked returns ErrInUse if a running etcd has locked the log. It takes no lock itself.
func logLocked(walDir string) error {
	found, err := segments(os.DirFS(walDir))
	if err != nil || len(found) == 0 {
		return nil // the Reader reports the error
	}

	last := filepath.Join(walDir, found[len(found)-1].file)
	f, err := os.OpenFile(last, os.O_RDONLY|durable.NoWait, 0)
	if err != nil {
		return nil // the Reader reports the error
	}
	defer f.Close()

	if lockedByEtcd(f) {
		return hint.New(fmt.Errorf("%w: it holds the lock on %s", ErrInUse, last), "stop that etcd first; while it runs, save a snapshot from it instead")
	}
	return nil
}

// SnapDir returns the directory with the db and the raft snapshots.
func SnapDir(dataDir string) string { return filepath.Join(dataDir, "member", "snap") }

// DBPath returns the path of the db in a data directory.
func DBPath(dataDir string) string { return filepath.Join(SnapDir(dataDir), "db") }

// WALDir returns the directory of the log, unless the member has the flag --wal-dir.
func WALDir(dataDir string) string { return filepath.Join(dataDir, "member", "wal") }

// WALName returns the file name of the segment with the sequence number seq. Its first entry has this index,
// or a higher one.
func WALName(seq, index uint64) string { return fmt.Sprintf("%016x-%016x.wal", seq, index) }

// SnapName returns the file name of the raft snapshot at an entry.
func SnapName(term, index uint64) string { return fmt.Sprintf("%016x-%016x.snap", term, index) }

// barPath returns the path of a directory that has the name of a segment. No etcd starts while it exists.
func barPath(walDir string) string {
	return filepath.Join(walDir, WALName(math.MaxUint64, math.MaxUint64))
}

// Bar prevents every etcd from starting with the log in walDir, until [Unbar]. This package can still read
// the log. Bar does nothing if there is no log, or if walDir is "", which means that the log is in the data
// directory.
//
// If the log is not in the data directory, the log and the db can only be moved one after the other. If the
// process is killed in between, there is a log without a db, or with the db of another member. Some versions
// of etcd start in this case, and lose or hide data.
func Bar(files durable.FS, walDir string) error {
	if walDir == "" {
		return nil
	}
	found, err := segments(os.DirFS(walDir))
	empty := err == nil && len(found) == 0
	if empty || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := files.Mkdir(barPath(walDir)); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return files.SyncDir(walDir)
}

// Unbar undoes [Bar].
func Unbar(files durable.FS, walDir string) error {
	if walDir == "" {
		return nil
	}
	if err := files.RemoveAll(barPath(walDir)); err != nil {
		return err
	}
	if err := files.SyncDir(walDir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
