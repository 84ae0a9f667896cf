package wrapping

import (
	"context"
	"fmt"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
)

// The limits, which the manual lists.
const (
	// MaxLayers is the maximum number of wrappings around one snapshot.
	MaxLayers = 8
	// MaxText is the maximum size of the text before a snapshot, in bytes.
	MaxText = 1 << 20
	// MaxTextBeforeBase64 is the same for a snapshot in base64, whose beginning is more expensive to find.
	MaxTextBeforeBase64 = 64 << 10
	// MaxWindow is the maximum window of a zstd frame, in bytes. Decompressing needs as much memory. It is the window of
	// zstd --long, and the default limit of zstd -d.
	MaxWindow = 128 << 20
	// MaxSize is the maximum size that the first pages of a stream may state, in bytes.
	MaxSize = 256 << 30
	// MaxExtra is the number of bytes by which a stream may exceed twice its stated size. bbolt extends the file of a member
	// in advance: by 16 MiB, or on Windows to twice its size.
	MaxExtra = 32 << 20
)

// headSize is the number of bytes by which a layer is recognized.
const headSize = 256 << 10

// Reader returns the snapshot inside all wrappings. Its content is only confirmed when Read has returned io.EOF.
type Reader struct {
	name    string
	content io.Reader
	stated  int64    // size of the database according to its first pages; 0 if they are damaged
	layers  []layer  // that were removed, the outermost first
	guess   string   // what was removed without a checksum of its own; "" if nothing was
	closers []func() // release the decoders

	// inPieces is the error for incomplete content, if base64 that was not decoded may contain the rest. Otherwise it is nil.
	inPieces error
}

func (r *Reader) Read(p []byte) (int, error) { return r.content.Read(p) }

// Close releases the decoders. It does not close the source.
func (r *Reader) Close() error {
	for _, release := range r.closers {
		release()
	}
	return nil
}

// StatedSize returns the size of the database according to its first pages, or 0 if they are not those of a database.
func (r *Reader) StatedSize() int64 { return r.stated }

// Unwrap returns the snapshot that source sends. name is the name of source in messages.
//
// again returns the same bytes from their beginning, and may be nil. With it, the database is only hashed if something
// unexpected follows it.
func Unwrap(name string, source io.Reader, again func() io.Reader) (*Reader, error) {
	r := &Reader{name: name}
	in, err := r.peel(source)
	if err != nil {
		r.Close()
		return nil, err
	}
	if r.content, err = r.database(in, again); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// peel removes all layers that it recognizes, and returns their content.
func (r *Reader) peel(source io.Reader) (*lookahead, error) {
	for {
		in := &lookahead{source: source}
		l := recognize(in)
		switch {
		case l.isDatabase():
			return in, nil
		case l.open == nil:
			return nil, r.refuse(l)
		case len(r.layers) == MaxLayers:
			return nil, r.tooDeep()
		}

		next, err := l.open(r, in)
		if err != nil {
			return nil, err
		}
		r.layers = append(r.layers, l)
		source = next
	}
}

// Wrapped reports whether a file of this size needs [Unwrap]. A damaged database without any wrapping does not.
func Wrapped(ctx context.Context, file io.ReaderAt, size int64) (bool, error) {
	from := func(offset int64) *lookahead {
		return &lookahead{source: task.Reader(ctx, io.NewSectionReader(file, offset, size-offset))}
	}

	in := from(0)
	head, notBolt := boltfile.ReadHead(in.peek(boltfile.HeadSize))
	if notBolt == nil && isExact(size-head.Size) {
		return false, nil
	}

	l := recognize(in)
	if err := in.failure(); err != nil {
		return false, err
	}
	if !l.isDatabase() {
		return true, nil
	}
	if notBolt != nil || size < head.Size {
		return false, nil //nolint:nilerr // opening the database reports the damage
	}

	after := from(head.Size)
	if !mayHaveHash(after, head) {
		return false, after.failure()
	}

	sum, err := hashOf(in, head.Size)
	if err != nil {
		return false, err
	}
	return hasHash(after, sum), after.failure()
}

// Remains returns what can be read of a damaged snapshot inside its wrappings. Nothing confirms it. It ends where no more
// pages follow, because the first pages may state nothing.
func Remains(name string, source io.Reader) (*Reader, error) {
	r := &Reader{name: name}
	in, err := r.peel(source)
	if err != nil {
		r.Close()
		return nil, err
	}
	if head, _ := boltfile.ReadHead(in.peek(headSize)); head.Size <= MaxSize { // 0 after an error
		r.stated = head.Size
	}
	r.content = &pages{owner: r, in: in, last: r.stated}
	return r, nil
}

func (r *Reader) tooDeep() error {
	return hint.New(fmt.Errorf("%w as it is: %s has more than %d wrappings", ErrWrongFile, r.name, MaxLayers),
		"remove the outer ones, and give the new file: %s", recipe(r.name, r.layers, "", ".db"))
}
