package fleet

import (
	"context"
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Send copies a file to a node, and returns its path there.
func (f *Fleet) Send(ctx context.Context, to transport.Node, file transport.File) (string, error) {
	progress, over := f.ShowCopy("to "+to.Name(), file.Size)
	defer over()
	file.Urgent = f.Urgent
	return transport.Send(ctx, to, file, progress)
}

// SendSecret copies a text to a node, and returns its path there. It is on the local disk only during the transfer.
func SendSecret(ctx context.Context, to transport.Node, text []byte) (string, error) {
	dir, err := scratch.New("")
	if err != nil {
		return "", err
	}
	defer dir.Discard()

	path := filepath.Join(dir.Path, "files")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return "", err
	}

	file, err := transport.OpenFile(ctx, path)
	if err != nil {
		return "", err
	}
	return transport.Send(ctx, to, file, nil)
}
