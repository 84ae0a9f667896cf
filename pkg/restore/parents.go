package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// missingParents returns the directories above the absolute path that do not exist, the outermost first. It returns an
// error if a file or a symbolic link to nothing is in their way.
func missingParents(path string) (missing []string, err error) {
	dir := filepath.Dir(path)
	info, err := os.Stat(dir)
	switch {
	case err == nil && info.IsDir():
		return nil, nil
	case err == nil, errors.Is(err, syscall.ENOTDIR):
		return nil, hint.New(fmt.Errorf("%s is not a directory", dir), "give a path in a directory")
	case !errors.Is(err, fs.ErrNotExist), dir == path:
		return nil, err
	}

	if _, err := os.Lstat(dir); err == nil {
		return nil, hint.New(fmt.Errorf("%s is a symbolic link to nothing: %w", dir, fs.ErrNotExist), brokenLink)
	}
	missing, err = missingParents(dir)
	return append(missing, dir), err
}

// brokenLink is the hint for a symbolic link to nothing.
const brokenLink = "remove the link, or create the directory that it points to"

// planParents plans the missing directories above the parts.
func (r *run) planParents() error {
	for _, p := range r.parts {
		missing, err := missingParents(p.path)
		if err != nil {
			return err
		}
		r.parents = append(r.parents, missing...)
	}

	slices.Sort(r.parents)
	r.parents = slices.Compact(r.parents)
	return nil
}

// noteParents names the outermost missing directories in the plan, because a disk that no configuration lists may belong
// at that path.
func (r *run) noteParents() {
	for _, dir := range r.parents {
		if !slices.Contains(r.parents, filepath.Dir(dir)) {
			r.plan.Notes = append(r.plan.Notes, fmt.Sprintf("the restore creates the missing parent directory %s. "+
				"If the data belongs on another disk, check that this disk is mounted before you start etcd", dir))
		}
	}
}

// createParents creates the missing directories above the parts.
func (r *run) createParents() error {
	for _, dir := range r.parents {
		err := r.FS.MkdirParent(dir)
		if errors.Is(err, fs.ErrExist) { // the restore of another member was faster
			continue
		}
		if err != nil {
			return err
		}

		r.madeParents = append(r.madeParents, dir)
		if err := r.FS.SyncDir(filepath.Dir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// removeParents removes the directories that createParents has created, if they are empty. So it keeps them after a
// successful restore, and if another process uses them.
func (r *run) removeParents() {
	for _, dir := range slices.Backward(r.madeParents) {
		_ = os.Remove(dir)
	}
}
