package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

var (
	// ErrExists is returned if the file exists and must not be replaced.
	ErrExists = reason.New(reason.FileExists, "file exists")
	// ErrTarget is returned if the path cannot be the name of a new file.
	ErrTarget = errors.New("invalid output path")
	// ErrNoSpace is returned if the file system has too little free space.
	ErrNoSpace = reason.New(reason.NoSpaceForFile, "not enough space")
)

// NewFile is a file that is being written under a temporary name.
type NewFile struct {
	fs   FS
	file *File
	path string // the final name
}

// Create begins a new file, which Publish moves to path. Each call creates its own part, so that concurrent
// writers do not mix their data. The caller must call Discard in the end.
func Create(path string) (*NewFile, error) {
	f := &NewFile{path: path}
	err := f.make()
	switch {
	case err == nil:
		return f, nil
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return nil, hint.New(fmt.Errorf("cannot create a file in %s: %w", f.dir(), cause(err)),
			"choose a directory that you may write to")
	case DiskFull(err):
		return nil, f.noSpace(cause(err))
	default:
		return nil, fmt.Errorf("cannot create a file in %s: %w", f.dir(), cause(err))
	}
}

// make creates the part, and removes the parts of this file that killed processes of this user have left.
func (f *NewFile) make() (err error) {
	target := filepath.Base(f.path)
	SweepParts(f.dir(), target, os.Geteuid()) // first, because they may fill the disk

	if f.file, err = CreatePart(f.fs, f.path); err != nil {
		return err
	}

	// A network file system may store the files of this user under another ID.
	if info, err := f.file.Stat(); err == nil {
		if owner, _ := IDs(info); owner != os.Geteuid() {
			SweepParts(f.dir(), target, owner)
		}
	}
	return nil
}

// Part returns the path of the temporary file.
func (f *NewFile) Part() string { return f.file.Name() }

// OS returns the open file, for callers that do more than append. They should pass their errors to Explain,
// because the disk may be full.
func (f *NewFile) OS() *os.File { return f.file.File }

// Begin returns an error if the file system has less than size bytes free.
func (f *NewFile) Begin(size int64) error {
	free, _, err := Space(f.dir())
	if err != nil {
		return err
	}
	if free < size {
		return f.noSpace(fmt.Errorf("it takes %d bytes and %d are free", size, free))
	}
	return nil
}

// Write appends to the file.
func (f *NewFile) Write(b []byte) (int, error) {
	n, err := f.file.Write(b)
	return n, f.Explain(err)
}

// Clone makes the file share the blocks of src. If the file system does not support that, Clone returns an
// error and leaves the file unchanged.
func (f *NewFile) Clone(src *os.File) error { return f.file.Clone(src) }

// Truncate cuts the file to size bytes.
func (f *NewFile) Truncate(size int64) error { return f.Explain(f.file.Truncate(size)) }

// Sync writes the data to disk, so that it survives a power failure.
func (f *NewFile) Sync() error { return f.Explain(f.file.Sync()) }

// TakeAfterOld gives the file the owner and the mode of the file that it will replace, so that other users
// who could read the old file can read the new one.
func (f *NewFile) TakeAfterOld() error {
	info, err := os.Stat(f.path)
	if err != nil {
		return err
	}
	owner, err := OwnerOf(f.path)
	if err != nil {
		return err
	}
	return errors.Join((&FS{Owner: owner}).Give(f.Part()), f.OS().Chmod(info.Mode().Perm()))
}

// Publish renames the file to its final name and syncs the directory. Sync must have been called before.
// Without replace, it returns ErrExists if the name exists by now.
func (f *NewFile) Publish(replace bool) error {
	if replace {
		return f.ReplaceAt(f.path)
	}
	err := f.fs.Rename(f.file.Name(), f.path)
	if errors.Is(err, fs.ErrExist) {
		return existsError(f.path)
	}
	return err
}

// ReplaceAt is like Publish with replace, for a path in the directory of the final name.
func (f *NewFile) ReplaceAt(path string) error {
	if err := os.Rename(f.file.Name(), path); err != nil {
		return err
	}
	return f.fs.SyncDir(f.dir())
}

// Discard closes the file, and removes it unless it was published: then the temporary name no longer exists.
// It ignores errors, because the caller could do nothing about them.
func (f *NewFile) Discard() {
	_ = f.file.Close()
	_ = os.Remove(f.file.Name())
}

// Explain returns err. If the disk is full, it adds ErrNoSpace and a hint. An error that has a hint concerns another
// file, such as a temporary one, and is returned unchanged.
func (f *NewFile) Explain(err error) error {
	if DiskFull(err) && hint.Of(err) == "" {
		return f.noSpace(cause(err))
	}
	return err
}

func (f *NewFile) dir() string { return filepath.Dir(f.path) }

func (f *NewFile) noSpace(why error) error {
	return hint.New(fmt.Errorf("%s: %w: %w", f.dir(), ErrNoSpace, why), "free some space, or choose another directory")
}

// cause removes the temporary name that os adds to its errors, because the user does not know it.
func cause(err error) error {
	if p := (*fs.PathError)(nil); errors.As(err, &p) {
		return p.Err
	}
	return err
}

// CheckTarget returns an error if path cannot become a new file or, with replace, replace an existing one. Call it
// before long work, which would otherwise fail only at its end.
func CheckTarget(path string, replace bool) error {
	switch path {
	case "":
		return fmt.Errorf("%w: its name is empty", ErrTarget)
	case "-":
		return hint.New(fmt.Errorf("%w: nothing is written to standard output", ErrTarget), "give the name of a file; for a file named -, give ./-")
	}

	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && os.IsPathSeparator(path[len(path)-1]):
		return hint.New(fmt.Errorf("%s: %w: it has no file name", path, ErrTarget),
			"give a path such as %s, and create its directory: mkdir -p %s", filepath.Join(path, "snapshot.db"), hint.Path(path))
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return checkParent(filepath.Dir(path))
	case err != nil:
		return err
	case info.IsDir():
		return hint.New(fmt.Errorf("%s: %w: it is a directory", path, ErrTarget),
			"give the name of a file in it, such as %s", filepath.Join(path, "snapshot.db"))
	case info.Mode()&fs.ModeSymlink != 0:
		// os.Rename would replace the link and leave its target unchanged.
		return hint.New(fmt.Errorf("%s: %w: it is a symbolic link", path, ErrTarget),
			"give the path that the link points to")
	case !info.Mode().IsRegular():
		return hint.New(fmt.Errorf("%s: %w: it is not a regular file", path, ErrTarget), "give the name of a new file")
	case !replace:
		return existsError(path)
	}
	return nil
}

func checkParent(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return hint.New(fmt.Errorf("%s: %w: the directory does not exist", dir, ErrTarget), "create it: mkdir -p %s", hint.Path(dir))
	case err != nil:
		return err
	case !info.IsDir():
		return hint.New(fmt.Errorf("%s: %w: it is not a directory", dir, ErrTarget), "give a path in a directory")
	}
	return nil
}

func existsError(path string) error {
	return hint.New(fmt.Errorf("%s: %w", path, ErrExists), "give another name, or move it away")
}
