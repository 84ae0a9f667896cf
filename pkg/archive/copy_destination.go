package archive

import (
	"context"
	"io"
	"iter"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// DestinationError is returned by [Archive.Copy] if a request to the destination fails.
type DestinationError struct{ Err error }

func (e DestinationError) Error() string { return e.Err.Error() }
func (e DestinationError) Unwrap() error { return e.Err }

// destination is a bucket whose errors are a DestinationError.
type destination struct{ bucket.Bucket }

func ofDestination(err error) error {
	if err == nil {
		return nil
	}
	return DestinationError{err}
}

func (d destination) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	return ofDestination(d.Bucket.Put(ctx, name, body, size))
}

func (d destination) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	object, err := d.Bucket.Get(ctx, name)
	return object, ofDestination(err)
}

func (d destination) List(ctx context.Context, folder, after string) iter.Seq2[bucket.Entry, error] {
	return func(yield func(bucket.Entry, error) bool) {
		for e, err := range d.Bucket.List(ctx, folder, after) {
			if !yield(e, ofDestination(err)) {
				return
			}
		}
	}
}
