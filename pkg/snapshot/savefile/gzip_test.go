package savefile

import (
	"bytes"
	"compress/gzip"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestGzip checks that another implementation reads the blocks as a single member.
func TestGzip(t *testing.T) {
	t.Parallel()
	data := make([]byte, (maxGzipBlocks+2)*gzipBlockSize+5)
	random := rand.NewChaCha8([32]byte{})
	for part := range slices.Chunk(data, 300_000) {
		_, _ = random.Read(part[:len(part)/2])
	}
	for _, size := range []int{0, 1, gzipBlockSize - 1, gzipBlockSize, gzipBlockSize + 1, len(data)} {
		var packed bytes.Buffer
		w, err := newGzipWriter(&packed)
		kit.Must(t, err)
		for part := range slices.Chunk(data[:size], gzipBlockSize*3/2) {
			_, err := w.Write(part)
			kit.Must(t, err)
		}
		kit.Must(t, w.Close())
		r, err := gzip.NewReader(&packed)
		kit.Must(t, err)
		r.Multistream(false)
		got, err := io.ReadAll(r)
		if err != nil || !bytes.Equal(got, data[:size]) || packed.Len() > 0 || !r.ModTime.IsZero() {
			t.Errorf("%d bytes: read %d, %d are left: %v", size, len(got), packed.Len(), err)
		}
	}
}
