package wrapping

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
)

// database judges the content of all layers by its first pages, and returns it without the data after its hash.
func (r *Reader) database(in *lookahead, again func() io.Reader) (io.Reader, error) {
	head, err := boltfile.ReadHead(in.peek(headSize))
	if err != nil {
		return in, r.noDatabase(in, err)
	}
	if head.Size > MaxSize {
		return nil, Damaged(fmt.Errorf("%w: %s: its first pages state %d GiB, and the limit is %d GiB", ErrCorrupt, r.name, head.Size>>30, MaxSize>>30))
	}

	r.stated = head.Size
	d := &database{owner: r, in: in, head: head, left: head.Size, again: again}
	if again == nil || r.guess != "" {
		d.hash = sha256.New()
	}
	return d, nil
}

// noDatabase returns the error for content without a valid meta page. It returns nil for a small one, which then gets the
// same error as a file with that content.
func (r *Reader) noDatabase(in *lookahead, notBolt error) error {
	if err := in.failure(); err != nil {
		if hint.Of(err) != "" { // the error already names the file
			return err
		}
		return fmt.Errorf("read %s: %w", r.name, err)
	}
	if in.endsWithin(headSize) {
		return r.inPieces
	}
	if err := Converted(r.name, bytes.NewReader(in.peek(headSize))); err != nil {
		return err
	}
	return NoDatabase(r.name, notBolt)
}

// database returns the pages of a database, and then decides what follows them.
type database struct {
	owner *Reader
	in    *lookahead
	head  boltfile.Head
	left  int64 // bytes of pages that were not read yet

	hash  hash.Hash // of the pages so far; nil if again is used instead
	again func() io.Reader

	after io.Reader // what follows the pages, once they are read
	err   error     // instead of after
}

func (d *database) Read(p []byte) (int, error) {
	if d.left > 0 {
		return d.readPages(p)
	}
	if d.after == nil && d.err == nil {
		d.after, d.err = d.end()
	}
	if d.err != nil {
		return 0, d.err
	}
	return d.after.Read(p)
}

func (d *database) readPages(p []byte) (int, error) {
	n, err := d.in.Read(p[:min(int64(len(p)), d.left)])
	d.left -= int64(n)
	if d.hash != nil {
		d.hash.Write(p[:n])
	}

	switch {
	case d.left == 0: // the next read returns err again
		return n, nil
	case err == io.EOF && d.owner.inPieces != nil:
		return n, d.owner.inPieces
	case err == io.EOF && d.owner.guess != "":
		return n, d.owner.unconfirmed("it is cut short")
	}
	return n, err
}

// end returns what the snapshot has after its pages: the hash alone, if that is correct.
func (d *database) end() (io.Reader, error) {
	r := d.owner
	size := len(d.in.peek(MaxText))
	if err := d.in.failure(); err != nil {
		return nil, err
	}
	if size < sha256.Size && r.inPieces != nil {
		return nil, r.inPieces
	}

	unchanged := &bounded{in: d.in, left: d.maxExtra(), tooLong: Damaged(d.tooLong(ErrCorrupt))}
	if r.guess == "" && (isExact(int64(size)) || !mayHaveHash(d.in, d.head)) {
		return unchanged, nil
	}

	sum, err := d.sum()
	switch {
	case err != nil:
		return nil, err
	case hasHash(d.in, sum):
		return bytes.NewReader(sum), d.dropRest()
	case r.guess != "":
		return nil, r.unconfirmed("no SHA-256 confirms the rest")
	}
	return unchanged, nil
}

func (d *database) maxExtra() int64 { return d.head.Size + MaxExtra }

func (d *database) tooLong(kind error) error {
	return fmt.Errorf("%w: %s: it is far longer than the %d bytes that its first pages state", kind, d.owner.name, d.head.Size)
}

// sum returns the SHA-256 of the pages.
func (d *database) sum() ([]byte, error) {
	if d.hash != nil {
		return d.hash.Sum(nil), nil
	}
	second := &Reader{name: d.owner.name}
	defer second.Close()
	in, err := second.peel(d.again())
	if err != nil {
		return nil, err
	}
	return hashOf(in, d.head.Size)
}

// dropRest reads the data after a confirmed snapshot, so that the decoders check their checksums. A job that appends to its
// file leaves a newer snapshot there, which must not be dropped.
func (d *database) dropRest() error {
	r := d.owner
	cut := func(err error) error {
		head := fmt.Sprintf("head -c %d", d.head.Size+sha256.Size)
		return hint.New(err, "it begins with an intact snapshot; to use that one, give the new file: %s", recipe(r.name, r.layers, head, ".db"))
	}
	if bytes.Contains(d.in.peek(MaxText), boltfile.Magic()) {
		return cut(fmt.Errorf("%w: %s has several snapshots, one after the other", ErrWrongFile, r.name))
	}

	_, err := io.Copy(io.Discard, &bounded{in: d.in, left: d.maxExtra(), tooLong: cut(d.tooLong(ErrWrongFile))})
	return err
}

// isExact reports whether n bytes after the pages are what etcd writes: nothing, or the hash.
func isExact(n int64) bool { return n == 0 || n == sha256.Size }

// mayHaveHash reports whether the data after the pages can contain a hash. The file of a member continues with zeros, or with a
// page of an unfinished commit.
func mayHaveHash(after *lookahead, head boltfile.Head) bool {
	b := after.peek(sha256.Size)
	return len(b) == sha256.Size && len(bytes.Trim(b, "\x00")) > 0 && !boltfile.IsPageAt(b, head.Size)
}

// hasHash reports whether sum follows the pages. etcdctl can log a line before it writes the hash, and the hash can contain the
// only line feed that a terminal has changed.
func hasHash(after *lookahead, sum []byte) bool {
	b := after.peek(MaxText)
	for range MaxLayers {
		if bytes.Contains(b, sum) {
			return true
		}
		sum = bytes.ReplaceAll(sum, []byte("\n"), []byte(crlf))
	}
	return false
}

// hashOf returns the SHA-256 of the first size bytes of in.
func hashOf(in io.Reader, size int64) ([]byte, error) {
	h := sha256.New()
	_, err := io.CopyBuffer(h, io.LimitReader(in, size), make([]byte, 1<<20))
	return h.Sum(nil), err
}

// bounded returns tooLong if in has more than left bytes.
type bounded struct {
	in      io.Reader
	left    int64
	tooLong error
}

func (b *bounded) Read(p []byte) (int, error) {
	n, err := b.in.Read(p)
	b.left -= int64(n)
	if b.left < 0 {
		return 0, b.tooLong
	}
	return n, err
}

// pages ends when MaxExtra bytes have passed without the header of a page.
type pages struct {
	owner  *Reader
	in     *lookahead
	offset int64
	last   int64 // offset of the last page
}

func (p *pages) Read(b []byte) (int, error) {
	if p.offset-p.last > MaxExtra {
		return 0, io.EOF
	}

	const step = 4096 // each few pages of any size begin at a multiple of it
	ahead := p.in.peek(len(b) + step)
	for at := int(-p.offset & (step - 1)); at < len(ahead); at += step {
		if boltfile.IsPageAt(ahead[at:], p.offset+int64(at)) {
			p.last = max(p.last, p.offset+int64(at))
		}
	}

	n, err := p.in.Read(b)
	p.offset += int64(n)
	if err == io.EOF && p.owner.inPieces != nil && (p.owner.stated == 0 || p.offset < p.owner.stated+sha256.Size) {
		return n, p.owner.inPieces
	}
	return n, err
}
