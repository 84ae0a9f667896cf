package nodefix

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// This file has the ways in which a plan changes files. Each first copies the file that it replaces.

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

func (n *Node) kubeadm(ctx context.Context) (*kubeadm.Tool, error) {
	return kubeadm.FindTool(ctx, n.Setup, n.NodeName())
}

// keepFiles copies files into the directory keep, each below its whole path. It skips files that do not exist.
func keepFiles(keep string, paths ...string) error {
	for _, path := range paths {
		text, err := bounded.ReadFile(path, bounded.File)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := keepText(keep, path, text); err != nil {
			return err
		}
	}
	return nil
}

// keepText writes a copy below the directory keep, unless there is an earlier one with this name.
func keepText(keep, name string, text []byte) error {
	var files durable.FS
	path := filepath.Join(keep, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := files.WriteFile(path, text); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return files.SyncTree(keep)
}

// rewrite replaces an existing file in one step, after it has copied the file below the directory keep.
func rewrite(keep, path string, text []byte) error {
	if err := keepFiles(keep, path); err != nil {
		return err
	}
	return replaceFile(path, text)
}

// writeFile is like rewrite for a file that may not exist. All users can read a new one.
func writeFile(keep, path string, text []byte) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return rewrite(keep, path, text)
	}
	return placeFile(durable.FS{}, path, text, 0o644)
}

// replaceFile replaces a file in one step, and keeps its owner and its mode. It follows a symbolic link.
func replaceFile(path string, text []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	owner, err := durable.OwnerOf(path)
	if err != nil {
		return err
	}

	return placeFile(durable.FS{Owner: owner}, path, text, info.Mode().Perm())
}

// placeFile writes a file next to its path, and renames it.
func placeFile(files durable.FS, path string, text []byte, mode fs.FileMode) error {
	part := filepath.Join(filepath.Dir(path), ".etcd-restore-"+filepath.Base(path)+".part")
	if err := errors.Join(files.RemoveAll(part), files.WriteFile(part, text), files.Chmod(part, mode)); err != nil {
		return errors.Join(err, files.RemoveAll(part))
	}
	if err := os.Rename(part, path); err != nil {
		return errors.Join(err, files.RemoveAll(part))
	}
	return files.SyncDir(filepath.Dir(path))
}

// overwrite writes into a file, so that containers which have mounted only this file get the new content. mode is for a new file.
func overwrite(path string, text []byte, mode fs.FileMode) error {
	if err := os.WriteFile(path, text, mode); err != nil {
		return err
	}
	return syncFiles(path)
}

func syncFiles(paths ...string) error {
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		if err := errors.Join(file.Sync(), file.Close(), durable.FS{}.SyncDir(filepath.Dir(path))); err != nil {
			return err
		}
	}
	return nil
}
