package archiver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// ErrStore is reported if recorded changes cannot be archived yet and stay in the spool, or if it is unknown
// whether all changes are recorded.
var ErrStore = errors.New("not archived yet")

// spool is a directory with the same structure as the archive. Its objects are uploaded in the order of their
// names, and removed when the archive has them. If the disk is full, objects are stored in memory instead.
type spool struct {
	dir      string
	disk     durable.FS
	spare    func(path string) int64 // returns how many bytes can be written there
	bucket   bucket.Bucket
	listener Listener
	wake     chan struct{}
	moving   sync.Mutex // held during uploads

	markLate func(ctx context.Context, folder string) error // is called before objects are uploaded that have waited; may be nil
	keptUp   bool                                           // the last flush has succeeded; guarded by moving

	mu       sync.Mutex
	complete map[string]bool   // folders whose base is in the archive
	waiting  map[string]int64  // sizes in bytes of the objects that are not archived yet
	inMemory map[string][]byte // the objects that are not on the disk
	lost     bool              // objects were deleted before they were archived
}

const (
	// memoryLimit is how many bytes can be in memory before no more objects are added. That happens if the disk is full,
	// and stops the recording.
	memoryLimit = 16 << 20
	// block is the minimum space in bytes that a file needs on a disk.
	block = 4 << 10
)

// full returns why nothing can be added now, or nil. limit is the maximum size of all objects on the disk, in
// bytes.
func (s *spool) full(limit int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	var disk, memory int64
	for name, size := range s.waiting {
		if _, inMemory := s.inMemory[name]; inMemory {
			memory += size
		} else {
			disk += max(size, block)
		}
	}

	switch {
	case disk > limit:
		return ErrFull
	case memory > memoryLimit:
		return noRoom(s.dir)
	}
	return nil
}

// add adds an object. When it returns, the object is on the disk. If the disk is full, the object is in
// memory: after a crash, its changes are still in etcd.
func (s *spool) add(name string, object []byte) error {
	err := s.write(name, object)
	if errors.Is(err, errRoom) || durable.DiskFull(err) {
		s.addInMemory(name, object)
	} else if err != nil {
		return err
	}
	s.listener.Spooled(s.size())
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return nil
}

const partial = ".part"

// write writes an object to the disk, and removes the file if this fails.
func (s *spool) write(name string, object []byte) error {
	if s.usesMemory() || s.spare(s.dir) < int64(len(object)) { // while older objects are in memory, so are new ones: otherwise a crash would leave a gap
		return errRoom
	}

	file := filepath.Join(s.dir, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	if err := os.Remove(file + partial); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if err := s.disk.WriteFile(file+partial, object); err != nil {
		return errors.Join(err, os.RemoveAll(file+partial))
	}
	return s.publish(file, name, int64(len(object)))
}

func (s *spool) usesMemory() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.inMemory) > 0
}

func (s *spool) addInMemory(name string, object []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inMemory == nil {
		s.inMemory = map[string][]byte{}
	}
	s.inMemory[name] = object
	s.wait(name, int64(len(object)))
}

// publish gives a complete file its name, so that it will be uploaded. It holds the lock until the object is
// in waiting. Otherwise the object could be uploaded first, and would then count as deleted.
func (s *spool) publish(file, name string, size int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.disk.Rename(file+partial, file); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	s.wait(name, size)
	return nil
}

func (s *spool) wait(name string, size int64) {
	if s.waiting == nil {
		s.waiting = map[string]int64{}
	}
	s.waiting[name] = size
}

// size returns the size of all objects in bytes.
func (s *spool) size() (bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.waiting {
		bytes += n
	}
	return bytes
}

// isWaiting reports whether an object is not archived yet.
func (s *spool) isWaiting(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, waits := s.waiting[name]
	return waits
}

// setComplete notes that the base of a folder is in the archive. Only then do uploaded changes count as
// archived.
func (s *spool) setComplete(folder string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.complete == nil {
		s.complete = map[string]bool{}
	}
	s.complete[folder] = true
}

// resetComplete notes that it is unknown which folders have a base in the archive.
func (s *spool) resetComplete() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.complete = nil
}

// run uploads the objects until ctx ends. Then it tries once more.
func (s *spool) run(ctx context.Context) {
	for {
		if err := s.flush(ctx); err != nil && ctx.Err() == nil {
			s.listener.Trouble(fmt.Errorf("%w: %w", ErrStore, err))
			task.Wait(ctx, pause)
		}
		select {
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			_ = s.flush(last) // the next run uploads the rest
			return
		case <-s.wake:
		case <-time.After(pause): // after an error
		}
	}
}

// flush uploads all objects. It stops at the first error.
func (s *spool) flush(ctx context.Context) error {
	s.moving.Lock()
	defer s.moving.Unlock()

	names := s.files()
	waited := !s.keptUp || len(names) > 2 // while a new base is uploaded, each interval adds two objects
	s.keptUp = false

	for i, name := range names {
		var err error
		if folder := path.Dir(name); waited && s.markLate != nil && (i == 0 || folder != path.Dir(names[i-1])) {
			err = s.markLate(ctx, folder)
		}
		if err == nil {
			err = s.move(ctx, name)
		}

		if errors.Is(err, bucket.ErrGone) { // another directory is mounted now: the objects belong to the archive in the last one
			s.mu.Lock()
			s.lost = true
			s.waiting = nil
			s.inMemory = nil
			s.mu.Unlock()
			return errors.Join(err, os.RemoveAll(s.dir))
		}
		if err != nil {
			return err
		}
	}

	s.keptUp = true
	return nil
}

// files returns the names of all complete objects, and notices deleted ones.
func (s *spool) files() (names []string) {
	there := map[string]int64{}
	err := filepath.WalkDir(s.dir, func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !d.Type().IsRegular() || strings.HasSuffix(file, partial) {
			return nil
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		name, err := filepath.Rel(s.dir, file)
		names = append(names, filepath.ToSlash(name))
		there[filepath.ToSlash(name)] = info.Size()
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return names // files that cannot be read now are tried again
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.findDeleted()
	for name, object := range s.inMemory {
		names = append(names, name)
		there[name] = int64(len(object))
	}

	s.waiting = there
	slices.Sort(names)
	return names
}

// findDeleted notices files that were deleted before they were archived.
func (s *spool) findDeleted() {
	for name := range s.waiting {
		if _, inMemory := s.inMemory[name]; inMemory {
			continue
		}
		if _, err := os.Stat(filepath.Join(s.dir, name)); errors.Is(err, fs.ErrNotExist) {
			s.lost = true
			delete(s.waiting, name)
		}
	}
}

// isIntact reports whether no file was deleted since the last call. After a deletion, new changes would
// follow a gap.
func (s *spool) isIntact() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.findDeleted()
	lost := s.lost
	s.lost = false
	return !lost
}

// drop removes the objects of a folder whose base will never be archived.
func (s *spool) drop(folder string) error {
	s.moving.Lock()
	defer s.moving.Unlock()
	s.mu.Lock()
	for name := range s.waiting {
		if strings.HasPrefix(name, folder+"/") {
			delete(s.waiting, name)
			delete(s.inMemory, name)
		}
	}
	s.mu.Unlock()
	return os.RemoveAll(filepath.Join(s.dir, filepath.FromSlash(folder)))
}

func (s *spool) move(ctx context.Context, name string) error {
	if err := s.put(ctx, name); err != nil && !errors.Is(err, bucket.ErrExists) {
		return err
	}
	folder, piece := path.Split(name)
	counts, err := s.archived(name, path.Clean(folder))
	if err != nil {
		return err
	}
	s.listener.Spooled(s.size())
	if to, until, ok := archive.ParsePiece(piece); ok && counts {
		s.listener.Archived(to, until)
	}
	return nil
}

// put uploads an object from memory or from the disk.
func (s *spool) put(ctx context.Context, name string) error {
	s.mu.Lock()
	object, inMemory := s.inMemory[name]
	s.mu.Unlock()
	if inMemory {
		return s.bucket.Put(ctx, name, bytes.NewReader(object), int64(len(object)))
	}

	f, err := os.Open(filepath.Join(s.dir, filepath.FromSlash(name)))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return s.bucket.Put(ctx, name, f, info.Size())
}

// archived removes an object that is in the archive, and reports whether its changes count as archived. It
// holds the lock, so that the object does not count as deleted.
func (s *spool) archived(name, folder string) (counts bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, inMemory := s.inMemory[name]; inMemory {
		delete(s.inMemory, name)
	} else if err := os.Remove(filepath.Join(s.dir, filepath.FromSlash(name))); err != nil {
		return false, err
	}
	delete(s.waiting, name)
	return s.complete[folder] && !s.lost, nil
}
