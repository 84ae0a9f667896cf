package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// ErrBusy is returned if an upload or a job is running, or if a workstation is connected.
var ErrBusy = errors.New("another command is running on this node")

// Swept lists the removed files.
type Swept struct {
	Removed []string `json:"removed"` // paths
	Bytes   int64    `json:"bytes"`
}

// Sweep removes the programs, uploads and logs in dir, and dir itself if nothing else is
// in it. If any of it is in use, nothing is removed. With keepProgram, the running
// program is kept.
func Sweep(dir string, keepProgram bool) (Swept, error) {
	all := Swept{Removed: []string{}}
	if err := CheckIdle(dir); err != nil {
		return all, err
	}
	for _, each := range withSpares(dir) {
		swept, err := sweep(each, []string{filepath.Base(transport.Uploads), filepath.Base(transport.Logs)}, keepProgram)
		all.Removed = append(all.Removed, swept.Removed...)
		all.Bytes += swept.Bytes
		if err != nil {
			return all, err
		}
	}
	return all, nil
}

// withSpares returns the spare directories of dir that exist, and then dir, whose disk may be read-only.
func withSpares(dir string) []string { return append(owned(transport.SpareDirs(dir)), dir) }

// owned returns the paths that are directories of this user. In /tmp, any user may have taken a name.
func owned(paths []string) (own []string) {
	for _, path := range paths {
		dir, err := durable.OpenOwnDir(path)
		if err != nil {
			continue
		}
		if why, err := durable.OnlyMine(dir); why == "" && err == nil {
			own = append(own, path)
		}
		dir.Close()
	}
	return own
}

// sweep removes some directories in dir, and then the programs.
func sweep(dir string, folders []string, keepProgram bool) (Swept, error) {
	swept := Swept{Removed: []string{}}
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		err := swept.removePrograms(dir, keepProgram) // a spare place may have some
		return swept, err
	}

	root, err := os.OpenRoot(dir)
	if err != nil {
		return swept, err
	}
	defer root.Close()

	locks, err := lockAll(root)
	defer releaseAll(locks)
	if err != nil {
		return swept, err
	}

	for _, folder := range folders {
		if err := swept.remove(root, folder, nil); err != nil {
			return swept, fmt.Errorf("remove the files in %s: %w", filepath.Join(dir, folder), err)
		}
	}
	if err := swept.removePrograms(dir, keepProgram); err != nil {
		return swept, err
	}

	if os.Remove(dir) == nil { // only possible if it contains no runs
		swept.Removed = append(swept.Removed, dir)
	}
	return swept, nil
}

// CheckIdle returns ErrBusy if Sweep would. It removes nothing.
func CheckIdle(dir string) error {
	for _, each := range withSpares(dir) {
		if err := checkUnused(each); err != nil {
			return err
		}
	}
	return nil
}

func checkUnused(dir string) error {
	root, err := os.OpenRoot(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer root.Close()
	locks, err := lockAll(root)
	releaseAll(locks)
	return err
}

// folders returns the directories in transport.Dir, apart from the runs.
func folders() []string {
	return []string{filepath.Base(transport.Programs), filepath.Base(transport.Uploads), filepath.Base(transport.Logs)}
}

// lockAll locks every upload, every job, and the directories that [Hold] locks.
func lockAll(root *os.Root) ([]*os.File, error) {
	var locks []*os.File
	for _, folder := range folders() {
		entries, err := fs.ReadDir(root.FS(), folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return locks, err
		}

		for _, e := range entries {
			name := filepath.Join(folder, e.Name())
			if !strings.HasSuffix(name, ".part") && !strings.HasSuffix(name, ".lock") {
				continue
			}

			file, err := openToLock(root, name)
			if err != nil {
				return locks, err
			} else if file == nil {
				continue
			}

			locks = append(locks, file)
			if err := durable.Lock(file); errors.Is(err, durable.ErrLocked) {
				path := filepath.Join(root.Name(), name)
				return locks, hint.InUse(fmt.Errorf("%w: %s is in use", ErrBusy, path), path)
			} else if err != nil {
				return locks, fmt.Errorf("lock %s to find out whether a command needs it: %w", filepath.Join(root.Name(), name), err)
			}
		}

		dir, err := openToLock(root, folder)
		if err != nil {
			return locks, err
		} else if dir == nil {
			continue
		}

		locks = append(locks, dir)
		if errors.Is(durable.Lock(dir), durable.ErrLocked) { // on a disk without locks, Hold has none either
			return locks, hint.New(fmt.Errorf("%w: a workstation is connected, and may need the files in %s", ErrBusy, root.Name()),
				"try again when its command has ended, or %s after it has lost its connection", silence)
		}
	}
	return locks, nil
}

// openToLock opens a file or a directory. It returns nil if the name is missing or has another type, because a transport
// cannot have locked it then.
func openToLock(root *os.Root, name string) (*os.File, error) {
	var file *os.File
	info, err := root.Lstat(name)
	if err == nil && (info.IsDir() || info.Mode().IsRegular()) {
		file, err = root.OpenFile(name, os.O_RDONLY|durable.NoFollow|durable.NoWait, 0)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("open %s to find out whether a command needs it: %w", filepath.Join(root.Name(), name), err)
	}
	return file, nil
}

// remove deletes a directory with its contents, except for some paths.
func (s *Swept) remove(root *os.Root, path string, keep []string) error {
	info, err := root.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), slices.Contains(keep, path):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		entries, err := fs.ReadDir(root.FS(), path)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := s.remove(root, filepath.Join(path, e.Name()), keep); err != nil {
				return err
			}
		}
	}

	if slices.ContainsFunc(keep, func(kept string) bool { return strings.HasPrefix(kept, path+"/") }) {
		return nil
	}
	if err := root.Remove(path); err != nil {
		return err
	}

	s.Removed = append(s.Removed, filepath.Join(root.Name(), path))
	if info.Mode().IsRegular() {
		s.Bytes += info.Size()
	}
	return nil
}
