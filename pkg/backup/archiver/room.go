package archiver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// errRoom is returned instead of using disk space that etcd may need.
var errRoom = errors.New("too little space is left on the disk")

func noRoom(dir string) error {
	return hint.New(fmt.Errorf("%w of %s, which etcd may need", errRoom, dir), "free some space, or choose another disk")
}

// reserveStep is after how many bytes the free space is checked again.
const reserveStep = 16 << 20

// reserveWriter copies to a directory, and stops before the disk is full.
type reserveWriter struct {
	io.Writer
	dir    string
	copied int64
}

func (s *reserveWriter) Write(p []byte) (int, error) {
	s.copied += int64(len(p))
	if s.copied > reserveStep {
		s.copied = 0
		if durable.Spare(s.dir) < reserveStep {
			return 0, noRoom(s.dir)
		}
	}
	return s.Writer.Write(p)
}

// Begin implements etcdclient.Sink. The caller has already checked the free space.
func (s *reserveWriter) Begin(int64) error { return nil }

// withReserve returns a bucket that leaves some free space if place is a directory on the same disk as the
// spool. This is often the only disk of the host, and an archive grows without limit.
func withReserve(place bucket.Bucket, spool string) bucket.Bucket {
	dir, err := bucket.Directory(place.URL())
	if err != nil || dir == "" || !durable.SameDisk(dir, spool) {
		return place
	}
	return reserveBucket{place, dir}
}

type reserveBucket struct {
	bucket.Bucket
	dir string
}

func (f reserveBucket) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	if durable.Spare(f.dir) < size {
		return noRoom(filepath.Clean(f.dir))
	}
	return f.Bucket.Put(ctx, name, body, size)
}
