package wrapping

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// opener returns the content of the layer with which in begins.
type opener func(r *Reader, in *lookahead) (io.Reader, error)

// maxJunk is the number of bytes after compressed data that may be neither text nor zeros. Words after base64 decode to such
// bytes. No further snapshot fits into them.
const maxJunk = 64

// decoder decompresses one layer, and explains its errors.
type decoder struct {
	owner   *Reader
	format  string
	depth   int                  // index of the layer
	from    *durable.ErrorReader // the compressed data
	in      *bufio.Reader        // reads from from
	decoded io.Reader

	// ended reports whether an error of decoded can mean that other data follows the compressed data.
	ended func(error) bool
	err   error // once decoded has ended
}

func newDecoder(r *Reader, format string, in io.Reader) *decoder {
	r.guess = "" // the checksum of the format confirms the outer layers
	from := &durable.ErrorReader{R: in}
	return &decoder{
		owner: r, format: format, depth: len(r.layers), from: from, in: bufio.NewReaderSize(from, 1<<20),
		ended: func(error) bool { return false },
	}
}

func (d *decoder) Read(p []byte) (int, error) {
	if d.err != nil {
		return 0, d.err
	}
	n, err := d.decoded.Read(p)
	if err != nil {
		d.err = d.finish(err)
	}
	return n, d.err
}

// finish returns io.EOF if the decoder has ended with err because only text or padding follows.
func (d *decoder) finish(err error) error {
	if err != io.EOF && !d.ended(err) {
		return d.explain(err)
	}

	var junk junkCounter
	n, failed := io.CopyN(&junk, d.in, MaxExtra+1)
	switch {
	case failed != nil && failed != io.EOF:
		return failed
	case n <= MaxExtra && junk <= maxJunk:
		return io.EOF
	case err == io.EOF, errors.Is(err, zstd.ErrMagicMismatch), errors.Is(err, errAfterBzip2):
		return hint.New(fmt.Errorf("%w as it is: %s: other data follows the %s data", ErrWrongFile, d.owner.name, d.format),
			"%s. If that ends with an error about the other data, verify the file anyway: %s", decompressIt, d.recipe())
	}
	return d.explain(err)
}

// errAfterBzip2 is returned by compress/bzip2 if other data follows a stream with a correct checksum.
const errAfterBzip2 = bzip2.StructuralError("bad magic value in continuation file")

// recipe returns the shell command that removes this layer, and those around it.
func (d *decoder) recipe() string {
	return recipe(d.owner.name, d.owner.layers[:d.depth+1], "", ".db")
}

// explain returns the error to report for err. The snapshot is only corrupt if reading it did not fail.
func (d *decoder) explain(err error) error {
	if failed := d.from.Err(); failed != nil {
		return failed
	}

	r := d.owner
	if errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		return hint.New(fmt.Errorf("%w as it is: %s: needs over %d MiB of memory to decompress", ErrWrongFile, r.name, MaxWindow>>20),
			"%s: %s", decompressIt, d.recipe())
	}
	if r.inPieces != nil {
		return r.inPieces
	}
	return Damaged(fmt.Errorf("%w: %s: %s: %w", ErrCorrupt, r.name, d.format, err))
}

// junkCounter counts the bytes that are neither text nor zeros.
type junkCounter int

func (j *junkCounter) Write(b []byte) (int, error) {
	for _, c := range b {
		if c != 0 && !isText(c) {
			*j++
		}
	}
	return len(b), nil
}

func openGzip(r *Reader, in *lookahead) (io.Reader, error) {
	d := newDecoder(r, "gzip", in)
	first, err := gzip.NewReader(d.in)
	if err != nil {
		return nil, d.explain(err)
	}
	first.Multistream(false)
	d.decoded = &members{in: d.in, member: first}
	return d, nil
}

// members reads all members of a gzip file, and leaves the data after the last one unread.
type members struct {
	in     *bufio.Reader
	member *gzip.Reader
}

func (m *members) Read(p []byte) (int, error) {
	n, err := m.member.Read(p)
	if err != io.EOF {
		return n, err
	}
	if next, _ := m.in.Peek(len(gzipMagic)); string(next) != gzipMagic { // the next read returns an error again
		return n, io.EOF
	}

	err = m.member.Reset(m.in)
	m.member.Multistream(false)
	return n, err
}

func openZstd(r *Reader, in *lookahead) (io.Reader, error) {
	d := newDecoder(r, "zstd", in)
	// With these zeros, a final newline is a wrong magic number, and not the beginning of an incomplete frame.
	padded := io.MultiReader(d.in, bytes.NewReader(make([]byte, 4)))
	z, err := zstd.NewReader(padded, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(MaxWindow), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, err
	}
	r.closers = append(r.closers, z.Close)
	d.decoded = z
	d.ended = func(err error) bool { return errors.Is(err, zstd.ErrMagicMismatch) }
	return d, nil
}

func openBzip2(r *Reader, in *lookahead) (io.Reader, error) {
	d := newDecoder(r, "bzip2", in)
	d.decoded = bzip2.NewReader(d.in)
	d.ended = func(error) bool { // a single byte after the end causes the same error as truncated data
		r.guess = "bzip2 data that does not end properly"
		return true
	}
	return d, nil
}
