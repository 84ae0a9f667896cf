// Package directory stores objects as files.
package directory

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// directory is a bucket in a file system.
type directory struct {
	url, path string

	disk *mountedDisk

	mu    sync.Mutex
	known string // name of the object that was stored or read last; "" if there is none
}

// Open returns the bucket in the directory at path, which need not exist.
func Open(url, path string) store.Bucket {
	return &directory{url: url, path: path, disk: &mountedDisk{path: path, info: disk.Mountinfo}}
}

func (d *directory) URL() string { return d.url }

func (d *directory) file(name string) string { return filepath.Join(d.path, filepath.FromSlash(name)) }

func (d *directory) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if err := d.checkPlace(ctx); err != nil {
		return err
	}

	file := d.file(name)
	if existing, err := os.Open(file); err == nil {
		defer existing.Close()
		return fmt.Errorf("%w: %s", store.Compare(existing, body, size), name)
	}

	if err := d.makeDirs(filepath.Dir(file)); err != nil {
		return denied(err)
	}

	f, err := durable.Create(file)
	if err != nil {
		return denied(err)
	}
	defer f.Discard()
	d.giveToOwner(f.OS().Name())

	if err := f.Begin(size); err != nil {
		return err
	}
	n, err := io.Copy(f, task.Reader(ctx, io.NewSectionReader(body, 0, size)))
	if err != nil {
		return err
	}
	if n != size {
		return fmt.Errorf("store %s: %w after %d of %d bytes", name, io.ErrUnexpectedEOF, n, size)
	}

	if err := f.Sync(); err != nil {
		return err
	}
	err = f.Publish(false)
	if errors.Is(err, durable.ErrExists) { // another caller has just stored it
		return d.Put(ctx, name, body, size)
	}
	if err != nil {
		return err
	}

	d.setKnown(name)
	return nil
}

// checkPlace returns an error if this is not the same directory as before, because a file system was mounted
// over it. New objects would be separated from the older ones.
func (d *directory) checkPlace(ctx context.Context) error {
	if err := d.disk.checkWritable(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.known == "" {
		return nil
	}
	_, err := os.Lstat(d.file(d.known))
	if errors.Is(err, fs.ErrNotExist) {
		return hint.New(fmt.Errorf("%w: %s", store.ErrGone, d.file(d.known)), "was %s mounted, or emptied, while this ran? Then start it again", d.path)
	}
	return denied(err)
}

func (d *directory) setKnown(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.known = name
}

// makeDirs creates a directory and its parents. It syncs each of them, so that none is lost in a power failure
// after a file in it was synced.
func (d *directory) makeDirs(dir string) error {
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		return nil
	}
	if err := d.makeDirs(filepath.Dir(dir)); err != nil {
		return err
	}

	var files durable.FS
	if err := files.Mkdir(dir); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	d.giveToOwner(dir)
	return files.SyncDir(filepath.Dir(dir))
}

func (d *directory) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	f, err := os.Open(d.file(name))
	if errors.Is(err, fs.ErrNotExist) {
		if err := d.disk.checkReadable(ctx); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("%w: %s", store.ErrNotFound, name)
	}
	if err != nil {
		return nil, denied(err)
	}

	d.setKnown(name)
	return f, nil
}

func (d *directory) List(ctx context.Context, folder, after string) iter.Seq2[store.Entry, error] {
	return func(yield func(store.Entry, error) bool) {
		if folder == "" {
			d.setKnown("") // the caller now learns the current content
		}

		files, err := d.readAfter(folder, after)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a missing folder is empty, as in an S3 store
			yield(store.Entry{}, denied(err))
			return
		}

		var entries []store.Entry
		for _, f := range files {
			entry := store.Entry{Name: folder + f.Name()}
			if f.IsDir() {
				entry.Name += "/"
			} else if info, err := f.Info(); err == nil {
				entry.Size = info.Size()
				entry.Written = info.ModTime()
			} else if errors.Is(err, fs.ErrNotExist) { // deleted since ReadDir
				continue
			} else {
				yield(store.Entry{}, denied(err))
				return
			}
			if entry.Name > after && !isPartial(f.Name()) {
				entries = append(entries, entry)
			}
		}

		if len(entries) == 0 {
			if err := d.disk.checkReadable(ctx); err != nil {
				yield(store.Entry{}, err)
				return
			}
		}
		store.Visit(ctx, entries, yield)
	}
}

// readAfter returns the files in a folder whose names may follow after, unsorted. Most callers need the last few of
// ten thousand.
func (d *directory) readAfter(folder, after string) (files []fs.DirEntry, err error) {
	rest, inside := strings.CutPrefix(after, folder)
	if !inside || rest == "" {
		return os.ReadDir(d.file(folder))
	}

	dir, err := os.Open(d.file(folder))
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	for {
		some, err := dir.ReadDir(256)
		files = append(files, slices.DeleteFunc(some, func(f fs.DirEntry) bool { return !f.IsDir() && f.Name() <= rest })...)
		if errors.Is(err, io.EOF) {
			return files, nil
		} else if err != nil {
			return nil, err
		}
	}
}

// isPartial reports whether a durable.NewFile is still being written, or was being written when the process was killed.
func isPartial(name string) bool { return path.Ext(name) == ".part" }

func (d *directory) Delete(ctx context.Context, name string) error {
	if err := d.disk.checkWritable(ctx); err != nil {
		return err
	}

	file := d.file(name)
	if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return denied(err)
	}

	d.mu.Lock()
	if d.known == name {
		d.known = ""
	}
	d.mu.Unlock()

	d.removeEmpty(filepath.Dir(file))
	return nil
}

// removeEmpty removes a directory and its parents below the root if they are empty, because an S3 store has no
// empty folders.
func (d *directory) removeEmpty(dir string) {
	for strings.HasPrefix(dir, filepath.Clean(d.path)+string(filepath.Separator)) && os.Remove(dir) == nil {
		dir = filepath.Dir(dir)
	}
}

func (d *directory) Unfinished(ctx context.Context) iter.Seq2[store.Unfinished, error] {
	return func(yield func(store.Unfinished, error) bool) {
		err := fs.WalkDir(os.DirFS(d.path), ".", func(name string, e fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil // deleted since its directory was read
			}
			if err != nil {
				return errors.Join(err, ctx.Err())
			}
			if !e.Type().IsRegular() || !isPartial(name) {
				return ctx.Err()
			}

			info, err := e.Info()
			if err != nil {
				return nil
			}
			if !yield(store.Unfinished{Name: name, Begun: info.ModTime()}, nil) {
				return fs.SkipAll
			}
			return nil
		})
		if err != nil {
			yield(store.Unfinished{}, denied(err))
		}
	}
}

func (d *directory) Discard(ctx context.Context, u store.Unfinished) error {
	return d.Delete(ctx, u.Name)
}

// denied adds store.ErrDenied and a hint to an error about missing permissions. It returns other errors unchanged.
func denied(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return hint.New(fmt.Errorf("%w: %w", store.ErrDenied, err), "run this as a user with access to that directory")
	}
	return err
}
