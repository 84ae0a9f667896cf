package savefile

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"path/filepath"
	"runtime"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/klauspost/pgzip"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// encoderFor returns the compression for the extension of path, or nil for none.
func encoderFor(path string) func(io.Writer) (io.WriteCloser, error) {
	switch filepath.Ext(path) {
	case ".zst":
		return func(w io.Writer) (io.WriteCloser, error) { return zstd.NewWriter(w) }
	case ".gz":
		return newGzipWriter
	}
	return nil
}

const (
	gzipBlockSize = 1 << 20 // in bytes, before compression
	maxGzipBlocks = 8       // more processors are not used, because each block needs about 3 MiB
)

// newGzipWriter compresses blocks in parallel. They form a single gzip member, which every reader accepts.
func newGzipWriter(out io.Writer) (io.WriteCloser, error) {
	w := pgzip.NewWriter(out)
	w.ModTime = time.Unix(0, 0) // no time; pgzip would store the zero value as a date in 2042
	if err := w.SetConcurrency(gzipBlockSize, min(runtime.GOMAXPROCS(0), maxGzipBlocks)); err != nil {
		return nil, err
	}

	// Write the header now: after a kill, other commands do not report an empty file.
	_, err := w.Write(nil)
	return w, err
}

// packedFile is a compressed file that is being written.
type packedFile struct {
	file    *durable.NewFile
	encoder io.WriteCloser
	written *digester // of the compressed bytes; nil: they are not hashed
	closed  bool      // the encoder was closed
}

func (t Target) createPacked() (*packedFile, error) {
	file, err := durable.Create(t.Path)
	if err != nil {
		return nil, err
	}

	p := &packedFile{file: file}
	var out io.Writer = file
	if !t.NoDigest {
		p.written = newDigester()
		out = io.MultiWriter(file, p.written)
	}

	if p.encoder, err = encoderFor(t.Path)(out); err != nil {
		file.Discard()
		return nil, err
	}
	return p, nil
}

// finish writes the end of the file, and syncs it.
func (p *packedFile) finish() error {
	p.closed = true
	if err := p.encoder.Close(); err != nil {
		return err
	}
	return p.file.Sync()
}

func (p *packedFile) discard() {
	if !p.closed {
		_ = p.encoder.Close() // only waits for its writes
	}
	p.file.Discard()
}

// digester computes the Digest of the bytes that are written to it.
type digester struct {
	hash hash.Hash
	size int64
}

func newDigester() *digester { return &digester{hash: sha256.New()} }

func (d *digester) Write(b []byte) (int, error) {
	d.size += int64(len(b))
	return d.hash.Write(b)
}

func (d *digester) digest() *Digest {
	return &Digest{Size: d.size, SHA256: hex.EncodeToString(d.hash.Sum(nil))}
}
