package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// sweepAll removes the parts that killed restores to the same targets have left.
func (r *run) sweepAll() error {
	for _, p := range r.parts {
		if err := sweep(p.fs, p.path, r.Targets...); err != nil {
			return r.explain(err)
		}
	}
	return nil
}

// createParts creates the empty parts, and the missing directories above them.
func (r *run) createParts() error {
	if err := r.createParents(); err != nil {
		return r.explain(fmt.Errorf("create a parent directory: %w", err))
	}
	for i := range r.parts {
		p := &r.parts[i]
		if err := p.create(); err != nil {
			return r.explain(fmt.Errorf("create a directory for the restore: %w", err))
		}
	}
	return nil
}

// create creates the directory of the part, and locks it. Another restore may find the directory before it is
// locked, and remove it. Then create tries again.
func (p *part) create() error {
	unowned := durable.FS{Boundary: p.fs.Boundary}
	for {
		if err := unowned.Mkdir(p.path); err != nil {
			return err
		}
		p.made = true

		p.fs.At("lock", p.path)
		dir, err := os.Open(p.path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}

		err = durable.LockWait(dir)                // another restore that removes the part has the lock until it is gone
		if errors.Is(err, errors.ErrUnsupported) { // without locks, other restores do not remove it either
			dir.Close()
			return p.fs.Give(p.path)
		} else if err != nil {
			dir.Close()
			return fmt.Errorf("lock %s: %w", p.path, err)
		}

		same, err := isAt(p.path, dir)
		if same {
			p.lock = dir
			return p.fs.Give(p.path)
		}
		durable.Release(dir)
		if err != nil {
			return err
		}
	}
}

// isAt reports whether path is still the directory that was opened as dir.
func isAt(path string, dir *os.File) (bool, error) {
	current, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	opened, err := dir.Stat()
	return err == nil && os.SameFile(current, opened), err
}

// publish renames all parts to their final names, in order. If one of them fails, it renames the previous
// ones back.
func (r *run) publish() error {
	for i := range r.parts {
		p := &r.parts[i]
		if err := p.fs.Rename(p.from, p.to); err != nil {
			return errors.Join(p.explain(err), r.unpublish())
		}
		p.done = true
	}
	return nil
}

func (p *part) explain(err error) error {
	if errors.Is(err, fs.ErrExist) || isNotEmpty(err) {
		return hint.New(fmt.Errorf("%w: %s appeared during the restore", ErrTarget, p.to),
			"another restore to the same directory was faster: check its result")
	}
	return err
}

// unpublish renames the published parts back.
func (r *run) unpublish() error {
	var errs []error
	for _, p := range slices.Backward(r.parts) {
		if p.done {
			errs = append(errs, p.fs.Rename(p.to, p.from))
		}
	}
	return errors.Join(errs...)
}

// cleanUp removes the parts that still exist: all of them after an error. After a successful restore, only an
// empty part can remain, if the log was written to an existing directory. cleanUp ignores errors, because the
// next restore removes what remains.
func (r *run) cleanUp() {
	for _, p := range r.parts {
		if p.made {
			_ = p.fs.RemoveAll(p.path)
		}
		if p.lock != nil {
			durable.Release(p.lock)
		}
	}
	r.removeParents()
}
