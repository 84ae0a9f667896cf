package nodeprune

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// findCopies adds the directories with copies, also those whose removal was interrupted.
func (f *finder) findCopies() error {
	entries, err := os.ReadDir(f.Folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for _, e := range entries {
		id, hasPrefix := strings.CutPrefix(e.Name(), node.KeptPrefix)
		if !hasPrefix || !e.IsDir() || notation.TimeOfRunID(id).IsZero() {
			continue
		}
		if err := f.addCopies(filepath.Join(f.Folder, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// addCopies adds a directory with copies. If one of them has to stay, each file is an item instead.
func (f *finder) addCopies(dir string) error {
	var files []Item
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		item := Item{Kind: Copies, Path: path, Size: info.Size()}
		item.Keep = f.whyNeeded(item, strings.TrimPrefix(path, dir))
		files = append(files, item)
		return nil
	})
	if err != nil {
		return err
	}

	if !slices.ContainsFunc(files, func(i Item) bool { return i.Keep != "" }) {
		return f.add(Item{Kind: Copies, Path: dir})
	}
	f.items = append(f.items, files...)
	return nil
}

// whyNeeded returns why the copy of a file of the node has to stay, or "". The kubelet creates an empty file or directory in place
// of a missing volume, so these count as missing.
func (f *finder) whyNeeded(item Item, original string) string {
	info, err := os.Stat(f.Host.Resolve(original))
	isReplaced := err == nil && info.Mode().IsRegular() && info.Size() > 0
	if isReplaced || item.Size == 0 || f.Named == nil || notation.Inside(original, "/"+node.KeptConfigMaps) {
		return ""
	}

	named := f.Named()
	if by := cmp.Or(named.By(original), named.MountedBy(original)); by != "" {
		return fmt.Sprintf("%s needs it, and it is missing in its place; to restore it: install -DT -m 600 %s %s", by, hint.Path(item.Path), hint.Path(f.Host.Path(original)))
	}
	if named.Unknown != nil {
		return fmt.Sprintf("%s is missing, and it is not known whether a program needs it: %v", original, named.Unknown)
	}
	return ""
}
