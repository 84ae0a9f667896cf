package nodeprune

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// RemoveSpool removes the files that archivers have left in the directory with their spools, which can include an
// unencrypted snapshot. It waits until running archivers have ended. Files that were not uploaded to the archive yet
// stay: left is their size in bytes.
func RemoveSpool(ctx context.Context, folder string) (left int64, err error) {
	spools, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}

	for _, s := range spools {
		path := filepath.Join(folder, s.Name())
		if !s.IsDir() {
			err = errors.Join(err, os.Remove(path))
			continue
		}
		waiting, spoolErr := removeSpool(ctx, path)
		left += waiting
		err = errors.Join(err, spoolErr)
	}

	if left == 0 && err == nil {
		err = os.Remove(folder)
	}
	return left, err
}

func removeSpool(ctx context.Context, spool string) (left int64, err error) {
	end, err := lockSpool(ctx, spool)
	if err != nil {
		return 0, err
	}
	defer end()

	const waiting = "archive" // directory with files that are to be uploaded
	if left, err = sizeOf(filepath.Join(spool, waiting)); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if left == 0 && err == nil {
		return 0, os.RemoveAll(spool)
	}

	files, readErr := os.ReadDir(spool)
	err = errors.Join(err, readErr)
	for _, f := range files {
		if f.Name() != waiting {
			err = errors.Join(err, os.RemoveAll(filepath.Join(spool, f.Name())))
		}
	}
	return left, err
}

// lockSpool waits until no archiver uses a spool, and locks it. end unlocks it.
func lockSpool(ctx context.Context, spool string) (end func(), err error) {
	writer, err := os.OpenFile(filepath.Join(spool, "writer"), os.O_RDWR, 0) // NFS only locks files that are open for writing
	if errors.Is(err, fs.ErrNotExist) {                                      // no archiver has used it
		return func() {}, nil
	}
	if err != nil {
		return nil, err
	}

	for {
		err := durable.Lock(writer)
		if err == nil {
			return func() { durable.Release(writer) }, nil
		}
		if !errors.Is(err, durable.ErrLocked) {
			writer.Close()
			return nil, fmt.Errorf("lock %s to find out whether an archiver uses it: %w", spool, err)
		}
		if !task.Wait(ctx, 200*time.Millisecond) {
			writer.Close()
			return nil, fmt.Errorf("%w: an archiver still uses %s: %w", ErrInUse, spool, err)
		}
	}
}
