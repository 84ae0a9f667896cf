// Package scratch creates temporary directories for files with secrets. A process locks its directories, so that a later
// process can remove those that a killed one has left.
package scratch

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// Retention is how long a file with secrets is kept for a later command, on a node or on a workstation. After that,
// cached downloads and the uploads on a node are removed.
const Retention = 24 * time.Hour

// Download is the name of the directory with an unfinished download, next to its target. Sweep keeps it for Reopen.
const Download = ".etcd-restore-download"

const prefix = "etcd-restore-tmp-"

var temporary = regexp.MustCompile(`^` + prefix + `\d+$`)

// errTaken is returned if another process uses a directory, or has just removed it.
var errTaken = errors.New("another process has taken the directory")

// Dir is a directory to which only this user has access.
type Dir struct {
	Path string

	lock *os.File // nil on a file system without locks
}

// New sweeps parent, and creates a directory in it. "" is the directory for temporary files. The caller has to call Remove.
func New(parent string) (*Dir, error) {
	Sweep(parent)
	for {
		path, err := os.MkdirTemp(parent, prefix)
		if err != nil {
			return nil, err
		}
		if file, err := lock(path); !errors.Is(err, errTaken) { // otherwise a concurrent Sweep was faster
			return &Dir{path, file}, nil
		}
	}
}

// Reopen returns the directory at path with the files that an earlier process has left, or creates it. If that directory
// is in use or not private, Reopen returns a new one next to it. The caller has to call Remove or Keep.
func Reopen(path string) (*Dir, error) {
	created := os.Mkdir(path, 0o700) == nil
	file, err := lock(path)
	if err == nil {
		return &Dir{path, file}, nil
	}
	if created && !errors.Is(err, errTaken) {
		_ = os.Remove(path) // it is empty
	}
	return New(filepath.Dir(path))
}

// Keep leaves the directory for Reopen.
func (d *Dir) Keep() { _ = d.lock.Close() }

// Discard is Remove for callers that can leave a failure to a later Sweep.
func (d *Dir) Discard() { _ = d.Remove() }

// Sweep removes the directories in parent whose processes have ended. "" is the directory for temporary files. It ignores
// errors, because the next call tries again.
func Sweep(parent string) {
	parent = cmp.Or(parent, os.TempDir())
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if !e.IsDir() || !temporary.MatchString(e.Name()) {
			continue
		}
		path := filepath.Join(parent, e.Name())
		if file, err := lock(path); err == nil {
			(&Dir{path, file}).Discard()
		}
	}
}

// Expire removes the entries of dir that were last changed more than Retention ago. It ignores errors, because the next
// call tries again. unused is only called for such entries, and keeps them by returning an error; it may be nil.
func Expire(dir string, unused func() error) {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
		return
	}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > Retention && (unused == nil || unused() == nil) {
			_ = os.RemoveAll(filepath.Join(dir, e.Name()))
		}
	}
}
