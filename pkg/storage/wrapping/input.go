package wrapping

import (
	"fmt"
	"io"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// Input is a stream with settings for snapshot.NewStream.
type Input struct {
	io.Reader
	Name    string // in messages
	Damaged bool   // return whatever is left of the snapshot, although nothing confirms it
}

// StatedSize returns the size in bytes that the first pages of an unpacked stream state, or 0 if it is not known.
func StatedSize(r io.Reader) int64 {
	if stream, is := r.(interface{ StatedSize() int64 }); is {
		return stream.StatedSize()
	}
	return 0
}

// CheckSpace returns ENOSPC if the stream r states more bytes than dir has free, so that it need not fill the disk first.
func CheckSpace(dir string, r io.Reader) error {
	free, _, err := durable.Space(dir)
	if size := StatedSize(r); err == nil && size > free { // writing reports the other errors
		return fmt.Errorf("it takes %d bytes and %d are free: %w", size, free, syscall.ENOSPC)
	}
	return nil
}
