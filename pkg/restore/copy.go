package restore

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

const (
	chunkSize  = 1 << 18
	chunkCount = 16 // maximum number of chunks in memory, and how far a slow disk can fall behind
)

// chunk is a part of the snapshot that is passed to all consumers.
type chunk struct {
	buf     []byte       // has chunkSize bytes
	n       int          // number of bytes in use
	pending atomic.Int32 // number of consumers that still need the chunk
}

// copyAll reads the snapshot from src once. It writes the database to every dst, and hashes it at the same
// time. It returns the size of the database and its digest.
func copyAll(ctx context.Context, src io.Reader, dst []*durable.File, p Progress) (int64, digest, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var h hasher
	h.Hash = sha256.New()
	var objects objectFinder
	consumers := []io.Writer{&h, &objects}
	for _, f := range dst {
		consumers = append(consumers, f)
	}

	free := make(chan *chunk, chunkCount)
	for range chunkCount {
		free <- &chunk{buf: make([]byte, chunkSize)}
	}

	feeds := make([]chan *chunk, len(consumers))
	var wg sync.WaitGroup
	for i, w := range consumers {
		feeds[i] = make(chan *chunk, chunkCount)
		wg.Go(func() { consume(ctx, cancel, w, feeds[i], free) })
	}

	size, err := feed(ctx, src, feeds, free, p)
	for _, f := range feeds {
		close(f)
	}
	wg.Wait()
	if err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return 0, digest{}, err
	}

	d := h.finish(size)
	d.mayBeKubernetes = objects.found
	if d.state != snapshot.TrailerMissing {
		size -= snapshot.TrailerSize
	}
	return size, d, nil
}

// feed sends the chunks of src to all feeds, and returns the number of bytes.
func feed(ctx context.Context, src io.Reader, feeds []chan *chunk, free chan *chunk, p Progress) (size int64, err error) {
	for {
		var c *chunk
		select {
		case c = <-free:
		case <-ctx.Done():
			return size, context.Cause(ctx)
		}

		n, err := io.ReadFull(src, c.buf)
		if n > 0 {
			size += int64(n)
			c.n = n
			c.pending.Store(int32(len(feeds)))
			for _, f := range feeds {
				f <- c
			}
			p.Add(int64(n))
		}

		switch err {
		case nil:
		case io.EOF, io.ErrUnexpectedEOF: // the end of src; errors of a decompressor are wrapped, and differ from these
			return size, nil
		default:
			return size, err
		}
	}
}

// consume writes every chunk to w. After an error it only releases the chunks.
func consume(ctx context.Context, cancel context.CancelCauseFunc, w io.Writer, in <-chan *chunk, free chan<- *chunk) {
	for c := range in {
		if ctx.Err() == nil {
			if _, err := w.Write(c.buf[:c.n]); err != nil {
				cancel(err)
			}
		}
		if c.pending.Add(-1) == 0 {
			free <- c
		}
	}
}

// copied copies a file while it is being read. Read returns the bytes from the copy.
type copied struct {
	from *os.File
	to   *durable.File
	at   int64 // offset of the next Read
}

func (c *copied) Read(b []byte) (int, error) {
	n, err := c.to.Take(c.from, int64(len(b)))
	if err != nil {
		return 0, err
	}
	if n == 0 {
		return 0, io.EOF
	}

	got, err := c.to.ReadAt(b[:n], c.at)
	c.at += int64(got)
	return got, err
}

// digest is the SHA-256 of a database, and the result of comparing it with the trailer.
type digest struct {
	sum     string // in hexadecimal
	claimed string // SHA-256 in the trailer, if that is another one
	state   snapshot.Trailer

	mayBeKubernetes bool // the database may contain objects of Kubernetes; false: it does not
}

// objectFinder checks whether a stream may contain objects of Kubernetes.
type objectFinder struct {
	found bool
	last  []byte // the end of the previous chunk, where an object may begin
}

func (o *objectFinder) Write(b []byte) (int, error) {
	if !o.found {
		edge := append(o.last, b[:min(len(b), schema.ObjectHead)]...)
		o.found = schema.MayHoldObjects(edge) || schema.MayHoldObjects(b)
		o.last = append(o.last[:0], b[max(0, len(b)-schema.ObjectHead):]...)
	}
	return len(b), nil
}

// hasher hashes a stream whose last 32 bytes may be the trailer. So it does not hash the last 32 bytes before
// finish is called.
type hasher struct {
	hash.Hash
	held []byte // the last bytes so far
}

func (h *hasher) Write(b []byte) (int, error) {
	h.held = append(h.held, b[:min(len(b), snapshot.TrailerSize)]...)
	rest := b[min(len(b), snapshot.TrailerSize):]
	if n := len(h.held) + len(rest) - snapshot.TrailerSize; n > 0 {
		fromHeld := min(n, len(h.held))
		h.Hash.Write(h.held[:fromHeld])
		h.held = append(h.held[:0], h.held[fromHeld:]...)
		h.Hash.Write(rest[:n-fromHeld])
		h.held = append(h.held, rest[n-fromHeld:]...)
	}
	return len(b), nil
}

// finish returns the digest of the complete stream, which has size bytes.
func (h *hasher) finish(size int64) digest {
	if !snapshot.HasTrailer(size) {
		h.Hash.Write(h.held)
		return digest{sum: hex.EncodeToString(h.Sum(nil)), state: snapshot.TrailerMissing}
	}
	sum := h.Sum(nil)
	if string(sum) != string(h.held) {
		return digest{sum: hex.EncodeToString(sum), claimed: hex.EncodeToString(h.held), state: snapshot.TrailerMismatched}
	}
	return digest{sum: hex.EncodeToString(sum), state: snapshot.TrailerMatched}
}
