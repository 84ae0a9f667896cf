package archive

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// Archive.Cache has objects exactly as the store has sent them. Lists and the descriptions of bases always come from the
// store, so the cache does not influence which state is found. A cached object passes the same checks as a downloaded
// one, and is downloaded again if it fails them. An error of the cache is never an error of the archive.

// cachePath returns the file for an object, or "" if it is not cached.
func (a *Archive) cachePath(f *Folder, name string) string {
	if a.Cache == "" {
		return ""
	}
	return filepath.Join(a.Cache, hex.EncodeToString(sum([]byte(a.Bucket.URL()+"/"+f.path(name))))) // a copy of the archive may differ
}

// readSegment calls check with a segment, from the cache or else from the store. check reads and authenticates all of it,
// and may be called twice.
func (a *Archive) readSegment(ctx context.Context, f *Folder, name string, check func(io.Reader) error) error {
	path := a.cachePath(f, name)
	if path != "" {
		if file, err := os.Open(path); err == nil {
			err = check(file)
			file.Close()
			if err == nil || ctx.Err() != nil {
				return err
			}
			_ = os.Remove(path)
		}
	}
	return a.download(ctx, f, name, 0, check)
}

// download calls check with an object from the store, and caches it if check accepts it. size is its size in bytes, or
// 0 for a small one.
func (a *Archive) download(ctx context.Context, f *Folder, name string, size int64, check func(io.Reader) error) error {
	object, err := a.get(ctx, f, name)
	if err != nil {
		return err
	}
	defer object.Close()

	path := a.cachePath(f, name)
	if path == "" || os.MkdirAll(a.Cache, 0o700) != nil || durable.Spare(a.Cache)/roomFactor < size {
		return check(object)
	}
	part, err := durable.CreatePart(durable.FS{}, path)
	if err != nil {
		return check(object)
	}

	copied := &bestEffort{w: part.File}
	err = check(io.TeeReader(object, copied))
	if errors.Join(err, copied.err, part.Close()) != nil || os.Rename(part.Name(), path) != nil {
		_ = os.Remove(part.Name())
	}
	return err
}

// readSnapshot calls check once with the snapshot of a base, from the cache if that has the digest in b.
func (a *Archive) readSnapshot(ctx context.Context, f *Folder, b Base, check func(io.Reader) error) error {
	if path := a.cachePath(f, snapshotName); path != "" {
		if file, err := os.Open(path); err == nil {
			d := newDigester(io.Discard)
			if _, err := io.Copy(d, &countingReader{ctx, file, func(int64) {}}); err == nil && d.sum() == b.Snapshot {
				defer file.Close()
				return check(io.NewSectionReader(file, 0, b.Snapshot.Size))
			}
			file.Close()
		}
	}
	return a.download(ctx, f, snapshotName, b.Snapshot.Size, check)
}

// bestEffort is a writer that stores its first error instead of returning it.
type bestEffort struct {
	w   io.Writer
	err error
}

func (b *bestEffort) Write(p []byte) (int, error) {
	if b.err == nil {
		_, b.err = b.w.Write(p)
	}
	return len(p), nil
}
