package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// RemoveOtherPrograms removes the other versions of the running program from dir, unless a workstation is still sending them.
// It refuses like Sweep.
func RemoveOtherPrograms(dir string) error {
	_, err := sweep(dir, nil, true)
	return err
}

// removePrograms removes the programs of dir. With keepRunning, it keeps the copy of the running program, and
// the copies that are arriving.
func (s *Swept) removePrograms(dir string, keepRunning bool) error {
	places := []string{filepath.Join(dir, filepath.Base(transport.Programs))}
	if dir == transport.Dir {
		places = append(owned(transport.SparePlaces()), places...)
	}

	own := ""
	if keepRunning {
		var err error
		if own, err = runningSHA256(); err != nil {
			return err
		}
	}

	for _, place := range places {
		if err := s.removePlace(place, own); err != nil {
			return fmt.Errorf("remove the files in %s: %w", place, err)
		}
	}
	return nil
}

func (s *Swept) removePlace(place, keepSHA256 string) error {
	root, err := os.OpenRoot(filepath.Dir(place))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer root.Close()
	name := filepath.Base(place)
	if keepSHA256 == "" {
		return s.remove(root, name, nil)
	}
	return s.remove(root, name, append(arriving(root, name), filepath.Join(name, keepSHA256, nodeprogram.Name)))
}

// arrivalTimeout is the time after the last write at which a part counts as abandoned. The part of another version is
// then removed.
const arrivalTimeout = time.Minute

// arriving returns the directories of the programs that a workstation is sending. A shell takes no lock.
func arriving(root *os.Root, place string) (dirs []string) {
	parts, _ := fs.Glob(root.FS(), place+"/*/*"+transport.PartSuffix) // the pattern is valid
	for _, part := range parts {
		if info, err := root.Lstat(part); err == nil && time.Since(info.ModTime()).Abs() < arrivalTimeout {
			dirs = append(dirs, filepath.Dir(part))
		}
	}
	return slices.Compact(dirs)
}

// runningSHA256 returns the SHA-256 of the running program, which may be a copy or an installed one.
func runningSHA256() (string, error) {
	file, err := os.Executable()
	if err != nil {
		return "", err
	}
	if dir := filepath.Dir(file); filepath.Dir(dir) == transport.Programs { // it was hashed before it started
		return filepath.Base(dir), nil
	}
	program, err := transport.OpenProgram(file)
	return program.SHA256, err
}
