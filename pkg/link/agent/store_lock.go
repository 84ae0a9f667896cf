package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// A node may notice a dropped link much later than the workstation, so a repeated upload often finds the part locked by
// its predecessor. It then keeps changing the modification time of the part. An upload without input that sees this ends.
const (
	yieldTimeout = time.Second                  // without input, while another upload waits
	idleTimeout  = 30 * time.Second             // without input; the upload then ends even if no other one waits
	busyTimeout  = idleTimeout + 15*time.Second // for the lock of a part that does not grow
)

// Reasons why an upload stops waiting for its input.
var (
	errSilence  = errors.New("no more data arrived")
	errReplaced = errors.New("another upload of this file has taken over")
)

// openPart opens and locks the incomplete file.
func (s *Store) openPart(ctx context.Context, name string) (*os.File, error) {
	busy := time.NewTimer(busyTimeout)
	defer busy.Stop()

	for size := int64(0); ; {
		file, err := s.root.OpenFile(name, os.O_RDWR|os.O_CREATE|durable.NoFollow|durable.NoWait, 0o600)
		if err != nil {
			return nil, newfileError(s.path, err)
		}

		err = durable.Lock(file)
		if err == nil && s.is(file, name) {
			return file, nil
		}

		if info, err := file.Stat(); err == nil && info.Size() > size {
			size = info.Size()
			busy.Reset(busyTimeout)
		}
		durable.Release(file)
		if err != nil && !errors.Is(err, durable.ErrLocked) {
			return nil, fmt.Errorf("lock %s: %w", s.Path(name), err)
		}

		_ = s.root.Chtimes(name, time.Time{}, time.Now()) // otherwise an idle upload ends after idleTimeout
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-busy.C:
			return nil, hint.InUse(fmt.Errorf("%w: %s", ErrUploadBusy, s.Path(name)), s.Path(name))
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// watched is the input of an upload.
type watched struct {
	io.Reader
	active atomic.Bool // bytes have arrived since the last check
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if n > 0 {
		w.active.Store(true)
	}
	return n, err
}

// watch waits until the upload to part has to end, and returns the reason.
func (w *watched) watch(ctx context.Context, part *os.File) error {
	var before fs.FileInfo
	for idle := time.Duration(0); idle < idleTimeout; {
		if !task.Wait(ctx, yieldTimeout) {
			return context.Cause(ctx)
		}

		idle += yieldTimeout
		now, err := part.Stat()
		known := err == nil && before != nil
		resized := known && now.Size() != before.Size()
		touched := known && !now.ModTime().Equal(before.ModTime())

		if w.active.Swap(false) || resized {
			idle = 0
		} else if touched { // by another upload, which waits in openPart
			return errReplaced
		}
		before = now
	}
	return errSilence
}
