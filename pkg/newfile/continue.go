package newfile

import (
	"errors"
	"io"
	"os"

	"github.com/etcd-restore/etcd-restore/internal/base/durable"
)

// Continue is like Create with a part that may exist, and returns its size. The part must be on the file system of path,
// in a directory that no other process uses.
func Continue(path, part string) (f *File, size int64, err error) {
	f = &File{path: path}
	file, err := os.OpenFile(part, os.O_RDWR|os.O_CREATE|durable.NoFollow, 0o600)
	if err != nil {
		return nil, 0, f.Explain(err)
	}
	if size, err = file.Seek(0, io.SeekEnd); err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	f.file = &durable.File{File: file}
	return f, size, nil
}
