package archiver

import (
	"context"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// silenceTimeout is how long a request to the store may make no progress before that is reported. It is shorter
// than the time after which an archive counts as late.
const silenceTimeout = 30 * time.Second

// watchedBucket reports requests that hang. Their own error comes too late: the clients of S3 and Azure repeat a
// request for many minutes, and a write to NFS can block forever. The requests continue.
type watchedBucket struct {
	bucket.Bucket
	listener Listener
}

// watch returns a timer that reports the request, unless it is stopped or reset in time.
func (w watchedBucket) watch() *time.Timer {
	return time.AfterFunc(silenceTimeout, func() {
		w.listener.Trouble(hint.New(fmt.Errorf("%w: the backup storage of %s has not answered for more than %s", ErrStore, w.URL(), silenceTimeout),
			"check the backup storage, and the network between it and this host"))
	})
}

func (w watchedBucket) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	timer := w.watch()
	defer timer.Stop()
	return w.Bucket.Put(ctx, name, watchedBody{body, timer}, size)
}

func (w watchedBucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	timer := w.watch()
	defer timer.Stop()
	return w.Bucket.Get(ctx, name)
}

func (w watchedBucket) List(ctx context.Context, folder, after string) iter.Seq2[bucket.Entry, error] {
	return func(yield func(bucket.Entry, error) bool) {
		timer := w.watch()
		defer timer.Stop()
		for entry, err := range w.Bucket.List(ctx, folder, after) {
			timer.Stop()
			if !yield(entry, err) {
				return
			}
			timer.Reset(silenceTimeout)
		}
	}
}

// watchedBody restarts the timer whenever an upload reads more, because a large one may take any time.
type watchedBody struct {
	io.ReaderAt
	timer *time.Timer
}

func (b watchedBody) ReadAt(p []byte, offset int64) (int, error) {
	if b.timer.Stop() { // false: it was reported, or the upload has ended
		b.timer.Reset(silenceTimeout)
	}
	return b.ReaderAt.ReadAt(p, offset)
}
