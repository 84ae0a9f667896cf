package durable

import (
	"errors"
	"io"
	"os"
)

// Continue is like Create with a part that may exist, and returns its size. The part must be on the file system of path,
// in a directory that no other process uses.
func Continue(path, part string) (f *NewFile, size int64, err error) {
	f = &NewFile{path: path}
	file, err := os.OpenFile(part, os.O_RDWR|os.O_CREATE|NoFollow, 0o600)
	if err != nil {
		return nil, 0, f.Explain(err)
	}
	if size, err = file.Seek(0, io.SeekEnd); err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	f.file = &File{File: file}
	return f, size, nil
}
