package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
)

var (
	// ErrNotSnapshot is returned for a file that is not a snapshot at all.
	ErrNotSnapshot = wrapping.ErrNotSnapshot
	// ErrWrongFile is returned instead of ErrNotSnapshot for something that may be intact, but that the user
	// must first unpack, or copy to a file: a directory, a device, an archive of files, an encrypted file.
	ErrWrongFile = wrapping.ErrWrongFile
	// ErrCorrupt is returned for a snapshot that is damaged.
	ErrCorrupt = wrapping.ErrCorrupt
	// ErrNoTrailer is returned for a file without a SHA-256 if the hash is to be checked.
	ErrNoTrailer = reason.New(reason.NoTrailer, "the snapshot has no SHA-256 trailer")
	// ErrInUse is returned for the database of a running etcd.
	ErrInUse = errors.New("a running etcd has this database open")
	// ErrChanged is returned if the file was changed while it was being read.
	ErrChanged = errors.New("the snapshot changed while it was being read")
)

// TrailerSize is the size of the SHA-256 after the database, in bytes.
const TrailerSize = sha256.Size

// HasTrailer reports whether a file of this size, in bytes, ends with a SHA-256.
func HasTrailer(size int64) bool { return size%512 == TrailerSize }

// File is an open snapshot. Close it.
type File struct {
	*shared
	db *boltfile.File
}

// shared is the part of a File that Again does not duplicate.
type shared struct {
	name string
	f    *os.File
	info os.FileInfo // when the file was opened
	size int64       // of the database, without the trailer

	users    atomic.Int32 // the last one closes f
	unpacked bool         // f is not the file called name, but a decompressed copy
	digests  atomic.Pointer[digests]
}

// OpenContext opens the snapshot at path for reading. The file may be on read-only media or have mode 0444. OpenContext
// takes the shared lock, which prevents an etcd from changing the file, and returns ErrInUse if an etcd has
// the file open. A snapshot in a wrapping, see [Decompress], is copied to a temporary file without a name. That takes a
// while for a large one, and stops when ctx ends.
func OpenContext(ctx context.Context, path string) (*File, error) {
	f, err := openShared(path)
	if err != nil {
		return nil, err
	}

	wrapped, err := isWrapped(ctx, path, f)
	if err != nil {
		durable.Release(f)
		return nil, err
	}

	if !wrapped {
		return open(path, f)
	}

	defer durable.Release(f)
	in, err := unwrapFile(ctx, path, f)
	if err != nil {
		return nil, err
	}
	return spool(path, in)
}

// openShared opens path and takes the shared lock, which prevents an etcd from changing the file.
func openShared(path string) (*os.File, error) {
	f, err := openRegular(path)
	if err != nil {
		return nil, err
	}
	if lockedByOther(f) {
		f.Close()
		return nil, hint.New(fmt.Errorf("%w: %s", ErrInUse, path),
			"stop that etcd, or take a snapshot of it: %s", hint.Either(hint.Plugin("save", "snapshot.db"), hint.SnapshotX("save", "snapshot.db")))
	}
	return f, nil
}

// existingDir returns the directory of a file or, if it does not exist, the nearest parent directory that does.
func existingDir(path string) string {
	dir := filepath.Dir(path)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.IsDir() {
			break
		}
	}
	return dir
}

func cannotOpen(err error) error {
	err = fmt.Errorf("open snapshot: %w", err)
	if errors.Is(err, os.ErrPermission) {
		return hint.New(err, "run it as the owner of the file, or as root")
	}
	return err
}

// isDirectory returns the error for a directory. Callers try a directory as an archive first, and recognize
// an archive by its content. So the error says if the directory cannot be read or is empty, because that may
// be the reason.
func isDirectory(path string) error {
	entries, err := os.ReadDir(path)
	switch {
	case err != nil:
		return cannotOpen(err)
	case len(entries) == 0:
		return hint.New(fmt.Errorf("%w: %s is an empty directory", ErrWrongFile, path), "if an archive should be there, mount it first")
	}
	refusal := fmt.Errorf("%w: %s is a directory", ErrWrongFile, path)
	if _, err := os.Stat(datadir.MemberDirOf(path).DB()); err == nil {
		return hint.New(refusal, "make a snapshot from this member's database and WAL: %s", hint.SnapshotX("salvage", path).Flag("o", "salvaged.db"))
	}
	return hint.New(refusal, "give a snapshot file")
}

// openRegular opens path if it is a regular file, because opening anything else could block.
func openRegular(path string) (*os.File, error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, hint.New(fmt.Errorf("open snapshot: %w", err), "check the path: ls -l %s", hint.Path(existingDir(path)))
	case errors.Is(err, os.ErrPermission):
		return nil, cannotOpen(err)
	case err != nil:
		return nil, hint.New(fmt.Errorf("open snapshot: %w", err), "check the path: ls -l %s", hint.Path(existingDir(path)))
	case info.IsDir():
		return nil, isDirectory(path)
	case !info.Mode().IsRegular():
		return nil, hint.New(fmt.Errorf("%w: %s is not a regular file (%s)", ErrWrongFile, path, info.Mode().Type()),
			"save its content to a file, and give that file")
	}

	// O_NONBLOCK: if the file has been replaced since Stat, for example by a pipe, opening it must not block
	// either.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, cannotOpen(err)
	}
	if now, err := f.Stat(); err != nil || !os.SameFile(info, now) {
		f.Close()
		return nil, errors.Join(hint.New(fmt.Errorf("%w: %s", ErrChanged, path), "wait until the program that writes the file has finished"), err)
	}
	return f, nil
}

// open opens the snapshot in f. It takes ownership of f: f is closed with the returned File, or if open
// fails.
func open(name string, f *os.File) (_ *File, err error) {
	defer func() {
		if err != nil {
			durable.Release(f)
		}
	}()

	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("open snapshot: %w", err)
	}
	if info.Size() == 0 {
		return nil, hint.New(fmt.Errorf("%w: %s is empty", ErrNotSnapshot, name), "it was not written completely: copy it again from its source, or save a new snapshot")
	}

	s := &File{shared: &shared{name: name, f: f, info: info, size: info.Size()}}
	s.users.Store(1)
	if HasTrailer(s.size) {
		s.size -= TrailerSize
	}

	if s.db, err = boltfile.New(f, s.size); err != nil {
		return nil, s.withCause(s.explain(err))
	}
	if err := s.checkSize(); err != nil {
		return nil, errors.Join(s.withCause(err), s.db.Close())
	}
	return s, nil
}

// withCause replaces an error about the content of the file, if a conversion to text explains it.
func (s *File) withCause(err error) error {
	if !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrNotSnapshot) {
		return err
	}
	if cause := wrapping.Converted(s.name, s.Content()); cause != nil {
		return cause
	}
	return err
}

// checkSize returns an error if neither a snapshot nor a database can have the size of the file: an
// incomplete copy ends within the trailer, or something was appended.
func (s *File) checkSize() error {
	size := s.info.Size()
	if size%512 == 0 || HasTrailer(size) {
		return nil
	}
	rest := size - s.db.Size()
	if rest < TrailerSize {
		return wrapping.Damaged(fmt.Errorf("%w: %s: cut short, %d of the %d bytes of its SHA-256 are missing", ErrCorrupt, s.name, TrailerSize-rest, TrailerSize))
	}
	return wrapping.Damaged(fmt.Errorf("%w: %s: it continues for %d bytes after its end, and no SHA-256 confirms it", ErrCorrupt, s.name, rest-TrailerSize))
}

// Again returns another File for the same open file, so that it can be used after s is closed. The snapshot
// is not decompressed or hashed again.
func (s *File) Again() (*File, error) {
	db, err := boltfile.New(s.f, s.size)
	if err != nil {
		return nil, s.explain(err)
	}
	s.users.Add(1)
	return &File{s.shared, db}, nil
}

// Close releases the file.
func (s *File) Close() error {
	err := s.db.Close()
	return errors.Join(err, s.release())
}

func (s *shared) release() error {
	if s.users.Add(-1) > 0 {
		return nil
	}
	return durable.Release(s.f)
}

// Content returns the database and its trailer, without any wrapping. It can be read until the file is closed.
func (s *shared) Content() *io.SectionReader { return io.NewSectionReader(s.f, 0, s.info.Size()) }

// Name returns the path that the snapshot was opened with.
func (s *File) Name() string { return s.name }

// Size returns the size of the database in bytes, without the trailer.
func (s *File) Size() int64 { return s.size }

// HasTrailer reports whether the file ends with a SHA-256.
func (s *File) HasTrailer() bool { return HasTrailer(s.info.Size()) }

// Keyspace returns a view of the revisions and keys in the database.
func (s *File) Keyspace() (*keyspace.View, error) {
	v, err := keyspace.Open(s.db)
	return v, s.explain(err)
}

// trailer reads the SHA-256 after the database.
func (s *File) trailer() ([]byte, error) {
	b := make([]byte, TrailerSize)
	if _, err := s.f.ReadAt(b, s.size); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read %s: %w", s.name, err)
	}
	return b, nil
}

// Unchanged returns ErrChanged if the file was changed since it was opened.
func (s *File) Unchanged() error {
	now, err := s.f.Stat()
	if err != nil {
		return fmt.Errorf("read %s: %w", s.name, err)
	}
	if now.Size() != s.info.Size() || !now.ModTime().Equal(s.info.ModTime()) {
		return hint.New(fmt.Errorf("%w: %s", ErrChanged, s.name), "wait until the program that writes the file has finished")
	}
	return nil
}

// OpenAs opens a copy of a snapshot at path. Messages call it name, because the copy may have been removed by
// the time the user reads them.
func OpenAs(name, path string) (*File, error) {
	f, err := openShared(path)
	if err != nil {
		return nil, err
	}
	return open(name, f)
}

// Explain converts an error of a keyspace.View of this file to one of this package, with a hint.
func (s *File) Explain(err error) error { return s.explain(err) }

// explain converts an error of the packages that read the file to one of this package, with a hint.
func (s *File) explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if changed := s.Unchanged(); changed != nil {
		return changed
	}

	var damage *boltfile.Damage
	switch {
	case errors.Is(err, boltfile.ErrNotBolt):
		return wrapping.NoDatabase(s.name, err)
	case errors.As(err, &damage), errors.Is(err, schema.ErrMalformed):
		if strings.HasSuffix(filepath.ToSlash(s.name), "/member/snap/db") {
			return wrapping.Damaged(fmt.Errorf("%.0wthe database is corrupt: %s: %w", ErrCorrupt, s.name, err))
		}
		return wrapping.Damaged(fmt.Errorf("%w: %s: %w", ErrCorrupt, s.name, err))
	case errors.Is(err, keyspace.ErrCompacted), errors.Is(err, keyspace.ErrFuture):
		return hint.New(fmt.Errorf("%s: %w", s.name, err),
			"see its revision and its compactedRevision: %s",
			hint.Either(hint.Plugin("ls", s.name).Flag("o", "json"), hint.SnapshotX("status", s.name).Flag("w", "json")))
	case errors.Is(err, syscall.ENOMEM):
		return hint.New(err, "the file is mapped into memory, so raise the limit: ulimit -v unlimited")
	}
	return err
}

// Interruptible returns a reader for the content of r that ends when ctx ends. A stream may send nothing for
// a long time, and a blocked Read cannot be interrupted. So the goroutine that reads from r may still be
// blocked after ctx has ended.
func Interruptible(ctx context.Context, r io.Reader) io.Reader {
	out, in := io.Pipe()
	go func() {
		_, err := io.CopyBuffer(in, struct{ io.Reader }{r}, make([]byte, 1<<18))
		in.CloseWithError(err) //nolint:errcheck // always returns nil
	}()
	context.AfterFunc(ctx, func() {
		in.CloseWithError(context.Cause(ctx)) //nolint:errcheck // always returns nil
	})
	return out
}
