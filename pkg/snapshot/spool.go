package snapshot

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
)

// Decompress returns the snapshot in r without its wrappings: gzip, zstd, bzip2, base64, and the text, padding and carriage
// returns that its SHA-256 shows to be added. Close releases the decoders, but does not close r.
func Decompress(r io.Reader) (io.ReadCloser, error) {
	input, is := r.(wrapping.Input)
	if !is {
		input.Name = "standard input"
	}

	var in *wrapping.Reader
	var err error
	if input.Damaged {
		in, err = wrapping.Remains(input.Name, r)
	} else {
		in, err = wrapping.Unwrap(input.Name, r, nil)
	}
	if err != nil {
		return nil, err
	}
	return in, nil
}

// isWrapped reports whether the file f, which is called name, has more than a plain snapshot or database.
func isWrapped(ctx context.Context, name string, f *os.File) (bool, error) {
	info, err := f.Stat()
	if err != nil {
		return false, cannotOpen(err)
	}
	wrapped, err := wrapping.Wrapped(ctx, f, info.Size())
	if err != nil {
		return false, fmt.Errorf("read %s: %w", name, err)
	}
	return wrapped, nil
}

// unwrapFile returns the snapshot in the file f, which is called name.
func unwrapFile(ctx context.Context, name string, f *os.File) (*wrapping.Reader, error) {
	content := func() io.Reader { return task.Reader(ctx, io.NewSectionReader(f, 0, math.MaxInt64)) }
	return wrapping.Unwrap(name, content(), content)
}

// Spool opens the snapshot that r sends, compressed or not. It copies the snapshot to a temporary file
// without a name. name is the name of r in messages.
func Spool(name string, r io.Reader) (*File, error) {
	in, err := wrapping.Unwrap(name, r, nil)
	if err != nil {
		return nil, err
	}
	return spool(name, in)
}

// spool opens a temporary copy of in, and closes in.
func spool(name string, in io.ReadCloser) (*File, error) {
	defer in.Close()
	tmp, err := durable.Nameless("etcd-snapshot-*.db")
	if err != nil {
		return nil, hint.New(fmt.Errorf("create a temporary file for %s: %w", name, err), "set TMPDIR to a directory that you may write to")
	}

	if err := copyToTemp(tmp, in); err != nil {
		tmp.Close()
		if hint.Of(err) != "" { // the error already names the file
			return nil, err
		}
		err = fmt.Errorf("read %s into %s: %w", name, os.TempDir(), err)
		if durable.DiskFull(err) {
			return nil, hint.New(err, "set TMPDIR to a directory with enough space for the whole snapshot")
		}
		return nil, err
	}

	s, err := open(name, tmp)
	if err == nil {
		s.unpacked = true
	}
	return s, err
}

func copyToTemp(tmp *os.File, in io.Reader) error {
	if err := wrapping.CheckSpace(os.TempDir(), in); err != nil {
		return err
	}
	_, err := io.Copy(tmp, in)
	return err
}

// Stream is a snapshot that can be read once, from beginning to end.
type Stream struct {
	io.Reader       // an *os.File, unless the snapshot is compressed or otherwise wrapped
	Size      int64 // in bytes, with the trailer; -1: not known
	close     func()
}

// Close releases the file.
func (s Stream) Close() { s.close() }

// NewStream returns the snapshot that r sends, decompressed if necessary.
func NewStream(r io.Reader) (Stream, error) {
	in, err := Decompress(r)
	if err != nil {
		return Stream{}, err
	}
	return Stream{in, -1, func() { in.Close() }}, nil
}

// OpenStream opens the snapshot at path, decompressed if necessary.
func OpenStream(path string) (Stream, error) {
	f, err := openShared(path)
	if err != nil {
		return Stream{}, err
	}

	info, err := f.Stat()
	if err != nil {
		durable.Release(f)
		return Stream{}, fmt.Errorf("open snapshot: %w", err)
	}

	wrapped, err := isWrapped(context.Background(), path, f)
	if err != nil {
		durable.Release(f)
		return Stream{}, err
	}
	if !wrapped {
		return Stream{f, info.Size(), func() { durable.Release(f) }}, nil
	}

	in, err := unwrapFile(context.Background(), path, f)
	if err != nil {
		durable.Release(f)
		return Stream{}, err
	}
	return Stream{in, -1, func() { in.Close(); durable.Release(f) }}, nil
}
