package journal

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// Folder is the directory with the runs of a node. This process has locked it.
type Folder struct {
	Path string
	fs   durable.FS
	now  func() time.Time
	lock *os.File
}

// Options are for tests.
type Options struct {
	FS  durable.FS
	Now func() time.Time // nil: time.Now
}

// Open locks the directory until Close is called or the process ends. It creates the directory if necessary.
func Open(path string, o Options) (*Folder, error) {
	f := &Folder{Path: path, fs: o.FS, now: o.Now}
	if f.now == nil {
		f.now = time.Now
	}

	if err := f.fs.Mkdir(path); err == nil {
		if err := f.fs.SyncDir(filepath.Dir(path)); err != nil {
			return nil, err
		}
	} else if !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("create the directory for restore records: %w", err)
	}

	var err error
	if f.lock, err = openSafe(path); err != nil {
		return nil, err
	}
	if err := lock(f.lock); err != nil {
		f.Close()
		if errors.Is(err, durable.ErrLocked) {
			return nil, locked(path)
		}
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}

	if err := f.removePartial(); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// locked returns ErrLocked with the name of the unfinished run, or a hint that names the process.
func locked(path string) error {
	err := fmt.Errorf("%w in %s", ErrLocked, path)
	if runs, listErr := List(path); listErr == nil {
		for _, r := range runs {
			if r.Err == nil && r.State.Outcome == "" {
				return hint.New(fmt.Errorf("%w: run %s", err, r.Name), "let it finish; to see its progress: %s", hint.OnNode("runs"))
			}
		}
	}
	return hint.InUse(err, path)
}

// busyTimeout is how long to wait for the lock. Busy, which only tests the lock, holds it for a shorter
// time.
const busyTimeout = 500 * time.Millisecond

// lock locks the directory. If only Busy holds the lock, lock waits for it.
func lock(dir *os.File) error {
	for begun := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		err := durable.Lock(dir)
		if !errors.Is(err, durable.ErrLocked) || time.Since(begun) > busyTimeout {
			return err
		}
	}
}

// Busy reports whether a process uses the directory. On a file system without locks none does, because Open fails.
func Busy(path string) bool {
	dir, err := durable.OpenOwnDir(path)
	if err != nil {
		return false
	}
	defer dir.Close()
	return errors.Is(durable.CheckUnlocked(dir), durable.ErrLocked)
}

// openSafe opens the directory. It returns ErrFolder if other users can write to it, because they could have
// changed the runs.
func openSafe(path string) (*os.File, error) {
	dir, err := durable.OpenOwnDir(path)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFolder, err)
	}
	why, err := durable.OnlyMine(dir)
	if why != "" {
		err = hint.NotSafe(fmt.Errorf("%w: %s", ErrFolder, why), path)
	}
	if err != nil {
		dir.Close()
		return nil, err
	}
	return dir, nil
}

// Close releases the lock.
func (f *Folder) Close() { durable.Release(f.lock) }

// partial is the prefix of a run that is not complete yet.
const partial = ".new-"

// removePartial removes the incomplete runs of killed processes.
func (f *Folder) removePartial() error {
	entries, err := os.ReadDir(f.Path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if name, ok := strings.CutPrefix(e.Name(), partial); ok && isRun(name) {
			if err := f.fs.RemoveAll(filepath.Join(f.Path, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

var runName = regexp.MustCompile(`^` + notation.StampForm + `-[a-z2-7]{6}$`)

func isRun(name string) bool { return runName.MatchString(name) }

func (f *Folder) newName() string {
	return notation.NewRunID(f.now(), strings.ToLower(rand.Text()[:6]))
}

// Summary is the content of a run, read without a lock.
type Summary struct {
	Name    string
	State   State
	Records []Record // the whole journal
	Plan    []byte
	Err     error // why the run cannot be read; the other fields except Name are empty then
}

// List reads all runs, oldest first. It takes no lock and changes nothing.
func List(path string) ([]Summary, error) {
	entries, err := os.ReadDir(path) // sorted by time, because names begin with it
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	var runs []Summary
	for _, e := range entries {
		if !isRun(e.Name()) {
			continue
		}

		s := Summary{Name: e.Name()}
		if content, err := readRun(filepath.Join(path, e.Name())); err != nil {
			s.Err = err
		} else {
			s.State = content.state
			s.Records = content.records
			s.Plan = content.plan
		}
		runs = append(runs, s)
	}
	return runs, nil
}

// Plans returns a shell pattern that matches the plans of all runs in the directory of a node.
func Plans(folder string) string { return path.Join(folder, "2*Z-*", planFile) }

// Create creates a run. It returns ErrUnfinished if an earlier run is not finished: that run must be resumed
// or rolled back first.
func (f *Folder) Create(plan []byte) (*Run, error) {
	runs, err := List(f.Path)
	if err != nil {
		return nil, err
	}
	for _, r := range runs {
		if err := r.Unfinished(); err != nil {
			return nil, err
		}
	}

	name := f.newName()
	if err := f.build(filepath.Join(f.Path, partial+name), plan); err != nil {
		return nil, errors.Join(fmt.Errorf("create a restore record: %w", err), f.fs.RemoveAll(filepath.Join(f.Path, partial+name)))
	}
	if err := f.fs.Rename(filepath.Join(f.Path, partial+name), filepath.Join(f.Path, name)); err != nil {
		return nil, errors.Join(fmt.Errorf("create a restore record: %w", err), f.fs.RemoveAll(filepath.Join(f.Path, partial+name)))
	}

	return f.Resume(name)
}

// Resume opens the run with this name, even if it is finished. If name is "", it opens the unfinished run.
func (f *Folder) Resume(name string) (*Run, error) {
	if name == "" {
		runs, err := List(f.Path)
		if err != nil {
			return nil, err
		}
		for _, r := range runs {
			if r.Unfinished() != nil {
				name = r.Name
			}
		}
		if name == "" {
			return nil, fmt.Errorf("%w: all operations in %s are finished", ErrNoRun, f.Path)
		}
	}

	if !isRun(name) {
		return nil, fmt.Errorf("%w: %q", ErrNoRun, name)
	}
	return f.open(name)
}
