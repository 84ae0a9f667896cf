package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

const (
	syncEvery   = 16 << 20 // bytes; a larger sync would delay the writes of an etcd on the same disk
	reportEvery = 1 << 20  // bytes between two reports of progress
	maxReports  = 500      // for a file, because they cross the workstation's link
)

// Receive reads the missing part of a file from in, compressed. It first reports the part of
// the file that the store has, then its progress, and finally whether the file is complete. If
// the file is incomplete or damaged, Receive reports that, too, and returns no error.
func (s *Store) Receive(ctx context.Context, f transport.File, in io.Reader, report func(transport.Arrived) error) error {
	if err := f.Check(); err != nil {
		return err
	}

	name := f.StoredName()
	part, err := s.openPart(ctx, name+".part")
	if err != nil {
		return err
	}
	defer durable.Release(part)

	complete, err := s.have(ctx, name, f)
	if err != nil {
		return err
	}
	if complete {
		if err := s.root.Remove(name + ".part"); err != nil {
			return err
		}
		return report(transport.Arrived{Path: s.Path(name), Have: f.Size, Complete: true})
	}

	defer task.LowerPriorityUnless(f.Urgent)()
	u := &upload{File: &durable.File{File: part}, urgent: f.Urgent, path: s.Path(name), size: f.Size, report: report}
	if err := u.begin(); err != nil {
		return err
	}
	if err := u.receive(ctx, in); err != nil {
		return err
	}
	if u.have < f.Size {
		return nil
	}

	return s.finish(ctx, name, f, u)
}

// have reports whether the store has the complete file. If the file is damaged, have deletes it.
func (s *Store) have(ctx context.Context, name string, f transport.File) (bool, error) {
	file, err := s.root.OpenFile(name, os.O_RDONLY|durable.NoFollow|durable.NoWait, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer file.Close()
	if sum, _, err := transport.Digest(ctx, file); err != nil {
		return false, fmt.Errorf("read %s: %w", s.Path(name), err)
	} else if sum == f.SHA256 {
		return true, nil
	}
	return false, s.root.Remove(name)
}

// is reports whether an open file still has this name: the upload that held the lock
// before may have completed and renamed it.
func (s *Store) is(file *os.File, name string) bool {
	opened, err := file.Stat()
	if err != nil || !opened.Mode().IsRegular() {
		return false
	}
	now, err := s.root.Lstat(name)
	return err == nil && os.SameFile(opened, now)
}

// finish checks the SHA-256 of the complete file, and gives it its final name.
func (s *Store) finish(ctx context.Context, name string, f transport.File, u *upload) error {
	if err := u.Sync(); err != nil {
		return newfileError(s.path, err)
	}

	sum, err := u.digest(ctx)
	if err != nil {
		return fmt.Errorf("read %s: %w", s.Path(name+".part"), err)
	}
	if sum != f.SHA256 {
		if err := s.root.Remove(name + ".part"); err != nil {
			return err
		}
		return u.report(transport.Arrived{Path: u.path, Wrong: true})
	}

	if err := s.root.Rename(name+".part", name); err != nil {
		return err
	}
	if err := (durable.FS{}).SyncDir(s.path); err != nil {
		return err
	}
	return u.report(transport.Arrived{Path: u.path, Have: f.Size, Complete: true})
}

// newfileError turns "no space left" into durable.ErrNoSpace.
func newfileError(dir string, err error) error {
	if durable.DiskFull(err) {
		return noSpace(dir, err)
	}
	return err
}

func noSpace(dir string, why error) error {
	return hint.New(fmt.Errorf("%s: %w: %w", dir, durable.ErrNoSpace, why), "free some space on the node: df -h %s", hint.Path(dir))
}
