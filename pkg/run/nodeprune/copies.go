package nodeprune

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// copiesPrefix and an ID form the name of a directory in which an action of recover keeps the files that it replaces.
const copiesPrefix = "kept-"

// findCopies adds the directories with copies, also those whose removal was interrupted.
func (f *finder) findCopies() error {
	entries, err := os.ReadDir(f.Folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, e := range entries {
		id, hasPrefix := strings.CutPrefix(e.Name(), copiesPrefix)
		if !hasPrefix || !e.IsDir() || notation.TimeOfRunID(id).IsZero() {
			continue
		}
		if err := f.add(Item{Kind: Copies, Path: filepath.Join(f.Folder, e.Name())}); err != nil {
			return err
		}
	}
	return nil
}
