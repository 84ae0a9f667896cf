package savefile

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"runtime"

	"github.com/klauspost/compress/flate"
)

const (
	gzipBlockSize = 1 << 20 // another block begins after this many bytes, before compression
	maxGzipBlocks = 8       // more processors are not used, because each block needs about 3 MiB

	gzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff" // RFC 1952: deflate, without name and time
	deflateEnd = "\x01\x00\x00\xff\xff"                     // RFC 1951: an empty final block
)

// gzipWriter compresses blocks in parallel. Like pigz, it joins them to a single gzip member, which every reader accepts.
type gzipWriter struct {
	out     io.Writer
	blocks  []gzipBlock // a ring
	current int         // index of the block that is being filled
	crc     uint32
	size    uint32 // modulo 2^32, as gzip stores it
	err     error  // the first failure
}

// gzipBlock is compressed independently of the other blocks.
type gzipBlock struct {
	plain   bytes.Buffer
	packed  bytes.Buffer
	deflate *flate.Writer
	done    chan error // nil: the block is not being compressed
}

func newGzipWriter(out io.Writer) (io.WriteCloser, error) {
	w := &gzipWriter{out: out, blocks: make([]gzipBlock, min(runtime.GOMAXPROCS(0)+1, maxGzipBlocks))}
	for i := range w.blocks {
		deflate, err := flate.NewWriter(nil, flate.DefaultCompression)
		if err != nil {
			return nil, err
		}
		w.blocks[i].deflate = deflate
	}
	_, err := io.WriteString(out, gzipHeader)
	return w, err
}

func (w *gzipWriter) Write(b []byte) (int, error) {
	w.crc = crc32.Update(w.crc, crc32.IEEETable, b)
	w.size += uint32(len(b))
	written := 0
	for written < len(b) && w.err == nil {
		plain := &w.blocks[w.current].plain
		n := min(len(b)-written, gzipBlockSize-plain.Len())
		plain.Write(b[written : written+n])
		written += n
		if plain.Len() == gzipBlockSize {
			w.err = w.advance()
		}
	}
	return written, w.err
}

// Close writes the remaining blocks and the checksum.
func (w *gzipWriter) Close() error {
	for i := 0; i < len(w.blocks) && w.err == nil; i++ {
		w.err = w.advance()
	}
	if w.err != nil {
		return w.err
	}
	end := binary.LittleEndian.AppendUint32([]byte(deflateEnd), w.crc)
	end = binary.LittleEndian.AppendUint32(end, w.size)
	_, err := w.out.Write(end)
	return err
}

// advance starts to compress the current block, and writes the oldest one, which becomes the current block.
func (w *gzipWriter) advance() error {
	if filled := &w.blocks[w.current]; filled.plain.Len() > 0 {
		filled.done = make(chan error, 1)
		go func() { filled.done <- filled.compress() }()
	}

	w.current = (w.current + 1) % len(w.blocks)
	oldest := &w.blocks[w.current]
	if oldest.done == nil {
		return nil
	}
	if err := <-oldest.done; err != nil {
		return err
	}

	oldest.done = nil
	_, err := oldest.packed.WriteTo(w.out)
	return err
}

// compress moves the data from plain to packed. Flush ends it at a byte boundary, so that the next block can follow.
func (b *gzipBlock) compress() error {
	b.deflate.Reset(&b.packed)
	if _, err := b.plain.WriteTo(b.deflate); err != nil {
		return err
	}
	return b.deflate.Flush()
}
