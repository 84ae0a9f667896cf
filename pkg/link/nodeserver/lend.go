package nodeserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// IsUnwritable reports whether err is caused by a full or read-only disk.
func IsUnwritable(err error) bool {
	return errors.Is(err, durable.ErrNoSpace) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EROFS)
}

// wasNotCreated reports whether dir is missing because of err, a full or read-only disk. The error alone does not
// show that, because mkdir may also return it for a directory that exists.
func wasNotCreated(dir string, err error) bool {
	if !IsUnwritable(err) {
		return false
	}
	_, err = os.Lstat(dir)
	return errors.Is(err, fs.ErrNotExist)
}

// SpareUploads returns the directories that can replace the one for uploads. The work pod of a StatefulSet has none.
func (s Server) SpareUploads() (dirs []string) {
	if s.Member != nil {
		return nil
	}
	for _, dir := range transport.SpareDirs(s.StateDir) {
		dirs = append(dirs, filepath.Join(dir, filepath.Base(transport.Uploads)))
	}
	return dirs
}

// lendingDirs returns the directory for uploads, and the spare ones that exist and belong to this user.
func (s Server) lendingDirs() []string {
	dirs := []string{s.Uploads()}
	for _, dir := range s.SpareUploads() {
		if _, err := os.Lstat(dir); err == nil && transport.MakeFolder(dir) == nil {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// LentPath creates dir if necessary, and returns the path of the snapshot with a name in it.
func LentPath(dir, name string) (string, error) {
	files, err := agent.OpenStore(dir)
	if err != nil {
		return "", err
	}
	defer files.Close()
	return files.Lend(name)
}

// openLent opens the snapshot with a name.
func (s Server) openLent(name string) (*os.File, error) {
	for _, dir := range s.lendingDirs() {
		path, err := LentPath(dir, name)
		if wasNotCreated(dir, err) {
			continue
		} else if err != nil {
			return nil, err
		}
		if file, err := os.Open(path); !errors.Is(err, fs.ErrNotExist) {
			return file, err
		}
	}
	return nil, fmt.Errorf("open the snapshot %s: %w", name, fs.ErrNotExist)
}

// drop removes the snapshot with a name, if there is one.
func (s Server) drop(_ context.Context, r nodeapi.DropRequest) error {
	var errs []error
	for _, dir := range s.lendingDirs() {
		files, err := agent.OpenStore(dir)
		if wasNotCreated(dir, err) {
			continue
		} else if err != nil {
			errs = append(errs, err)
			continue
		}
		errs = append(errs, files.Drop(r.Name))
		files.Close()
	}
	return errors.Join(errs...)
}
