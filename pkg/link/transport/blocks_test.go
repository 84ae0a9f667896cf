package transport

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestUpdateBlocks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ part, file, changed int }{ // in blocks
		"nothing": {0, 5, 0}, "same": {3, 5, 0}, "shorter file": {9, 5, 2},
		"several answers": {300, 400, maxChanged + 1}, "several requests": {maxBlocks + 2, maxBlocks + 3, 3},
	} {
		t.Run(name, func(t *testing.T) {
			part, err := os.Create(filepath.Join(t.TempDir(), "part"))
			kit.Must(t, err, part.Truncate(int64(c.part*blockSize+7)))
			defer part.Close()
			file, end, sent := make([]byte, c.file*blockSize+32), min(c.part, c.file)*blockSize, 0
			for i := range c.changed {
				_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(file[end-(2*i+1)*blockSize:][:blockSize])
			}
			kit.Must(t, UpdateBlocks(part, int64(len(file)), func(s BlockSums) (BlockChanges, error) {
				changes, err := CompareBlocks(bytes.NewReader(file), s)
				sent += len(changes.Data)
				return changes, err
			}))
			if got, err := os.ReadFile(part.Name()); err != nil || !bytes.Equal(got, file[:end]) || sent > (c.changed+1)*blockSize {
				t.Errorf("%d of %d bytes, after %d were sent: %v", len(got), end, sent, err)
			}
		})
	}
}
