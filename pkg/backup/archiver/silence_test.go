package archiver

import (
	"context"
	"errors"
	"io"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// slowBucket takes the same time for each request, and for each byte of an upload.
type slowBucket struct {
	bucket.Bucket
	delay time.Duration
}

func (slowBucket) URL() string { return "s3://backups/prod" }

func (s slowBucket) Put(_ context.Context, _ string, body io.ReaderAt, size int64) error {
	for offset := range size {
		if _, err := body.ReadAt(make([]byte, 1), offset); err != nil {
			return err
		}
		time.Sleep(s.delay)
	}
	return nil
}

func (s slowBucket) Get(context.Context, string) (io.ReadCloser, error) {
	time.Sleep(s.delay)
	return nil, nil
}

func (s slowBucket) List(context.Context, string, string) iter.Seq2[bucket.Entry, error] {
	return func(yield func(bucket.Entry, error) bool) {
		time.Sleep(s.delay)
		yield(bucket.Entry{}, nil)
	}
}

// troubleChannel passes on the errors that an archiver reports.
type troubleChannel struct {
	Listener
	errs chan error
}

func (c troubleChannel) Trouble(err error) { c.errs <- err }

// TestSilentStore checks that each kind of request is reported once if it hangs, and not if it is only slow.
func TestSilentStore(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]func(context.Context, bucket.Bucket){
		"put": func(ctx context.Context, b bucket.Bucket) { _ = b.Put(ctx, "a", strings.NewReader("12345"), 5) },
		"get": func(ctx context.Context, b bucket.Bucket) { _, _ = b.Get(ctx, "a") },
		"list": func(ctx context.Context, b bucket.Bucket) {
			for _, err := range b.List(ctx, "", "") {
				if err != nil {
					return
				}
				time.Sleep(time.Hour) // the time of the caller does not count
			}
		},
	} {
		for delay, want := range map[time.Duration]int{silenceTimeout - time.Second: 0, time.Hour: 1} {
			synctest.Test(t, func(t *testing.T) {
				reported := troubleChannel{errs: make(chan error, 10)}
				request(t.Context(), watchedBucket{slowBucket{delay: delay}, reported})
				time.Sleep(time.Hour)
				if got := len(reported.errs); got != want || got > 0 && !errors.Is(<-reported.errs, ErrStore) {
					t.Errorf("%s with a delay of %s: %d reports, want %d", name, delay, got, want)
				}
			})
		}
	}
}
