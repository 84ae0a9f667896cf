package agent

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Import copies a file of this node into the store, and returns its path there. It only reads the file. It returns
// transport.ErrFile if the file has another SHA-256 by now. If hashed is set, a file that only needs a hard link is not read.
func (s *Store) Import(ctx context.Context, f transport.File, hashed bool) (string, error) {
	if err := f.Check(); err != nil {
		return "", err
	}

	name := f.StoredName()
	part, err := s.openPart(ctx, name+".part")
	if err != nil {
		return "", err
	}
	defer durable.Release(part)
	defer func() {
		if s.is(part, name+".part") { // a local copy is not worth continuing
			_ = s.root.Remove(name + ".part")
		}
	}()

	if filepath.Dir(f.Path) == s.path { // no program changes a file of the store, so it needs no second copy
		err := s.root.Link(filepath.Base(f.Path), name)
		if err == nil && hashed {
			return s.Path(name), nil
		}
	}

	complete, err := s.have(ctx, name, f)
	if err != nil {
		return s.Path(name), err
	}
	if complete {
		return s.Path(name), nil
	}
	return s.Path(name), s.copyIn(ctx, name, f, part)
}

func (s *Store) copyIn(ctx context.Context, name string, f transport.File, part *os.File) error {
	file, err := os.OpenFile(f.Path, os.O_RDONLY|durable.NoWait, 0)
	if err != nil {
		return err
	}
	defer file.Close()

	u := &upload{File: &durable.File{File: part}, path: s.Path(name), size: f.Size, report: func(a transport.Arrived) error {
		if a.Wrong {
			return hint.New(fmt.Errorf("%w: %s has changed since it was checked", transport.ErrFile, f.Path), "give a copy of the file that no program changes")
		}
		return nil
	}}

	if err := part.Truncate(0); err != nil {
		return err
	}
	if err := u.begin(); err != nil {
		return err
	}

	if _, err := io.Copy(struct{ io.Writer }{u}, transport.UnlessDone(ctx, io.LimitReader(file, f.Size))); err != nil {
		return newfileError(s.path, err)
	}
	return s.finish(ctx, name, f, u)
}
