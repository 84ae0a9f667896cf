package nodeprogram

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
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

	switch e {
	case Zstd:
		stream = inFrames(stream, zstdFrame)
	case Gzip:
		stream = inFrames(stream, gzipFrame)
	}
	b.streams[e] = stream
	return stream, nil
}

// inFrames compresses parts of the data simultaneously. Both tools read a series of frames as one file. Compression cannot
// fail, because its options are valid, and it writes to memory.
func inFrames(data []byte, compress func([]byte) []byte) []byte {
	parts := slices.Collect(slices.Chunk(data, 16<<20))
	frames := task.Map(parts, compress)
	return slices.Concat(frames...)
}

func zstdFrame(data []byte) []byte {
	w, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	return w.EncodeAll(data, nil)
}

func gzipFrame(data []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(data)
	_ = w.Close()
	return out.Bytes()
}
