package barrier

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// inspector answers questions about paths. If a system call fails, the answer is a guess, and err is set. So the
// caller checks err before it changes anything. A missing path is not an error.
type inspector struct{ err error }

func (i *inspector) note(err error) {
	if i.err == nil && !errors.Is(err, fs.ErrNotExist) {
		i.err = err
	}
}

// lstat returns nil for a missing path.
func (i *inspector) lstat(path string) fs.FileInfo {
	info, err := os.Lstat(path)
	i.note(err)
	return info
}

func (i *inspector) exists(path string) bool { return i.lstat(path) != nil }

// stat follows links. It returns nil for a missing path, and for one below a barrier.
func (i *inspector) stat(path string) fs.FileInfo {
	info, err := os.Stat(path)
	if !errors.Is(err, syscall.ENOTDIR) {
		i.note(err)
	}
	return info
}

// same reports whether two paths lead to the same existing directory.
func (i *inspector) same(a, b string) bool { return os.SameFile(i.stat(a), i.stat(b)) }

// resolve returns a path without symbolic links. It returns a missing path unchanged.
func (i *inspector) resolve(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	i.note(err)
	if err != nil {
		return path
	}
	return resolved
}

func (i *inspector) list(dir string) []fs.DirEntry {
	entries, err := os.ReadDir(dir)
	i.note(err)
	return entries
}

func (i *inspector) hasLog(dir string) bool {
	return slices.ContainsFunc(i.list(dir), func(e fs.DirEntry) bool { return !e.IsDir() && filepath.Ext(e.Name()) == ".wal" })
}

// renames reports whether a directory can be renamed with its content. It cannot if it is a link or a mount point.
func (i *inspector) renames(dir string) bool {
	if info := i.lstat(dir); info != nil && info.Mode()&fs.ModeSymlink != 0 {
		return false
	}
	mounted, err := datadir.MountPoint(dir)
	i.note(err)
	return err == nil && !mounted
}
