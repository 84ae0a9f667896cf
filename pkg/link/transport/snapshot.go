package transport

import (
	"context"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// AsFile returns the size and the SHA-256 of a verified snapshot. It only reads a compressed one again.
func AsFile(ctx context.Context, f *snapshot.File) (File, error) {
	info, err := os.Stat(f.Name())
	if sum := f.FileSHA256(); err == nil && sum != "" && info.Mode().IsRegular() {
		return File{Path: f.Name(), Size: info.Size(), SHA256: sum}, nil
	}
	return OpenFile(ctx, f.Name())
}
