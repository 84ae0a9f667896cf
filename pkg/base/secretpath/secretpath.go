// Package secretpath decides where a file with secrets may go if the user has not named its path. Such a file must not
// be in a git work tree that does not ignore it, because "git add -A" takes a file whatever its mode is.
package secretpath

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// ErrExposed is returned if a file with secrets would be in a place from which it is passed on with other files.
var ErrExposed = reason.New(reason.SecretExposed, "unsafe place for a secret")

// Check returns ErrExposed if a new file at path would be in a git work tree that is not known to ignore it.
func Check(ctx context.Context, path string) error {
	dir := disk.Resolve(filepath.Dir(path))
	name := filepath.Base(path)
	tree, found := workTreeOf(dir)
	if !found || tree.ignores(ctx, filepath.Join(dir, name)) {
		return nil
	}

	err := fmt.Errorf("%w: %s would be in the git work tree %s, and is not known to be ignored", ErrExposed, path, tree.root)
	return hint.New(err, `work in another directory, or let git ignore the file: printf '\n%%s\n' %s >> %s`,
		hint.Path(name), hint.Path(filepath.Join(filepath.Dir(path), ignoreFile)))
}

// Hide makes git ignore all files in a directory, unless Check accepts that directory.
func Hide(ctx context.Context, dir string) error {
	if Check(ctx, dir) == nil {
		return nil
	}
	return ignoreFilesIn(dir)
}

// NewSnapshot returns the path for a new snapshot with this file name: in the current directory if Check accepts that,
// and otherwise in Snapshots, which it then creates.
func NewSnapshot(ctx context.Context, name string) (string, error) {
	if Check(ctx, name) == nil {
		return name, nil
	}
	dir, err := Snapshots.Create()
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, name), nil
}
