package transport

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"

	"github.com/klauspost/compress/zstd"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

var (
	// ErrFile is returned if a file cannot be sent because it is not a regular file, or has
	// changed.
	ErrFile = errors.New("not a file to be sent")
	// ErrDigest is returned if a file has arrived damaged twice.
	ErrDigest = reason.New(reason.TransferDamaged, "the file did not arrive as it was sent")
)

// File is a local file to be sent to nodes.
type File struct {
	Path   string
	Size   int64  // bytes
	SHA256 string // of the bytes, hex

	Content io.ReaderAt `json:"-"` // has the bytes; nil: they are read at Path
	Urgent  bool        `json:"-"` // the cluster is down, so the nodes do not lower their priority for the transfer
}

// Progress receives the number of bytes of a file that have reached a node, or were fetched from it.
type Progress interface {
	Sent(node string, done, size int64)
}

// Arrived is a line of JSON that the command "node receive" prints. The first line has the
// part of the file that the node already has, the next ones the progress, and the last one
// whether the file is complete.
type Arrived struct {
	Path     string `json:"path"`
	Have     int64  `json:"have"` // bytes on the node; the sender continues from here
	Complete bool   `json:"complete,omitempty"`
	// Wrong means that all bytes have arrived, but with another SHA-256. The node has deleted
	// them.
	Wrong bool `json:"wrong,omitempty"`
	// Broken is the reason if the input ended early. The node keeps the received part for the
	// next attempt.
	Broken string `json:"broken,omitempty"`
	// PeerFailed means that no data has arrived from the other node. Broken is the reason.
	PeerFailed bool `json:"peerFailed,omitempty"`

	// Dense means that the node also reads the format of node send --dense. Only the first line has it.
	Dense bool `json:"dense,omitempty"`
	// Fingerprint identifies the key with which the node connects to another one. Only the first line has it.
	Fingerprint string `json:"fingerprint,omitempty"`
}

// OpenFile reads a whole file for its SHA-256.
func OpenFile(ctx context.Context, path string) (File, error) {
	f, err := os.Open(path)
	if err != nil {
		return File{}, err
	}
	defer f.Close()

	info, err := f.Stat()
	switch {
	case err != nil:
		return File{}, err
	case !info.Mode().IsRegular():
		return File{}, hint.New(fmt.Errorf("%w: %s is not a regular file", ErrFile, path), "write it to a file first")
	}

	hash, n, err := Digest(ctx, f)
	if err != nil {
		return File{}, fmt.Errorf("read %s: %w", path, err)
	}
	return File{Path: path, Size: n, SHA256: hash}, nil
}

var isDigest = regexp.MustCompile(`^[0-9a-f]{64}$`)

// Check checks that size and SHA-256 are valid.
func (f File) Check() error {
	if f.Size < 0 || !isDigest.MatchString(f.SHA256) {
		return fmt.Errorf("%w: %d bytes with the SHA-256 %q", ErrFile, f.Size, f.SHA256)
	}
	return nil
}

// StoredName returns the name of the complete file among the uploads of a node.
func (f File) StoredName() string { return f.SHA256 + ".db" }

// Digest reads to the end, and returns the SHA-256 in hex and the number of bytes.
func Digest(ctx context.Context, r io.Reader) (string, int64, error) {
	hash := sha256.New()
	n, err := io.CopyBuffer(hash, UnlessDone(ctx, r), make([]byte, 1<<20))
	return hex.EncodeToString(hash.Sum(nil)), n, err
}

// UnlessDone returns a reader that fails once ctx has ended.
func UnlessDone(ctx context.Context, r io.Reader) io.Reader { return task.Reader(ctx, r) }

// window limits the memory for compression on both sides, in bytes.
const window = 1 << 20

// Compress copies r to w, compressed. It writes every block as soon as it is full, so
// that the received part of an interrupted stream can be used.
func Compress(w io.Writer, r io.Reader) error {
	z, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window))
	if err != nil {
		return err
	}
	if _, err := io.CopyBuffer(struct{ io.Writer }{z}, struct{ io.Reader }{r}, make([]byte, 128<<10)); err != nil {
		return errors.Join(err, z.Close())
	}
	return z.Close()
}

// Decompress copies the output of Compress, decompressed. It writes every complete block, even
// if the stream ends early.
func Decompress(w io.Writer, r io.Reader) error {
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window), zstd.WithDecoderLowmem(true))
	if err != nil {
		return err
	}
	defer z.Close()
	_, err = z.WriteTo(w)
	return err
}
