package nodeprogram

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
)

// Encoding is the name of the tool with which a node unpacks the program. With any other name, it is not compressed.
type Encoding string

// Encodings that compress.
const (
	Zstd Encoding = "zstd"
	Gzip Encoding = "gzip"
)

// Stream returns the program in an encoding. It compresses it once for all nodes, and to the same bytes in each command.
func (b *Build) Stream(e Encoding) ([]byte, error) {
	if e != Zstd && e != Gzip {
		e = ""
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if stream := b.streams[e]; stream != nil {
		return stream, nil
	}
	stream, err := os.ReadFile(b.File)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnusable, err)
	}
	if fmt.Sprintf("%x", sha256.Sum256(stream)) != b.SHA256 {
		return nil, hint.New(fmt.Errorf("%w: %s has changed during this command", ErrUnusable, b.File), "run it again")
	}
	if e != "" {
		frames := slices.Collect(slices.Chunk(stream, 16<<20)) // both tools read a series of frames as one file
		var all sync.WaitGroup
		for i, frame := range frames {
			all.Go(func() { frames[i] = e.compress(frame) })
		}
		all.Wait()
		stream = slices.Concat(frames...)
	}
	b.streams[e] = stream
	return stream, nil
}

// compress cannot fail, because its options are valid, and it writes to memory.
func (e Encoding) compress(data []byte) []byte {
	if e == Zstd {
		w, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
		return w.EncodeAll(data, nil)
	}
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, 7) // higher levels are much slower, and save little
	_, _ = w.Write(data)
	_ = w.Close()
	return out.Bytes()
}
