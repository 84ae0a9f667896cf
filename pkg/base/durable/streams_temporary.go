package durable

import (
	"fmt"
	"io"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// TemporaryWriter returns a writer to a temporary file that adds the hint of NoRoom to its errors.
func TemporaryWriter(file io.Writer) io.Writer { return temporary{file} }

type temporary struct{ io.Writer }

func (t temporary) Write(p []byte) (int, error) {
	n, err := t.Writer.Write(p)
	return n, NoRoom(err)
}

// NoRoom adds a hint to the error of a temporary file if its file system is full.
func NoRoom(err error) error {
	if !DiskFull(err) || hint.Of(err) != "" {
		return err
	}
	return hint.New(fmt.Errorf("no space in %s: %w", os.TempDir(), err), "set TMPDIR to a directory with enough space for the database and all changes")
}
