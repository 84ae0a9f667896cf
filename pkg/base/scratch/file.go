package scratch

import (
	"fmt"
	"os"
	"runtime"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// File is a temporary file. One that NewFile has created cannot be published.
type File struct {
	*durable.NewFile

	nameless *os.File // the same file, opened through /proc; nil: the file has its temporary name
}

// NewFile creates a file in the directory of path. The file has no name, so nothing remains if the process is killed.
// Without /proc, or if the file system cannot open such a file again, it has the name of a part of path: see
// durable.Create. The caller has to call Discard.
func NewFile(path string) (*File, error) {
	file, err := durable.Create(path)
	if err != nil {
		return nil, err
	}
	if runtime.GOOS != "linux" {
		return &File{NewFile: file}, nil
	}
	if nameless, err := removeName(file.OS()); err == nil {
		return &File{file, nameless}, nil
	}

	file.Discard()
	if file, err = durable.Create(path); err != nil {
		return nil, err
	}
	return &File{NewFile: file}, nil
}

// removeName removes the name of an open file, and opens it again through /proc.
func removeName(file *os.File) (*os.File, error) {
	if err := os.Remove(file.Name()); err != nil {
		return nil, err
	}
	return os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", file.Fd()), os.O_RDWR, 0)
}

// Part returns a path at which this process can open the file. After Discard, it may lead to another file.
func (f *File) Part() string { return f.OS().Name() }

// OS returns the open file, whose name is Part. Its offset may be independent of Write.
func (f *File) OS() *os.File {
	if f.nameless == nil {
		return f.NewFile.OS()
	}
	return f.nameless
}

// Discard closes and removes the file. It can be called again, also while another goroutine reads or writes.
func (f *File) Discard() {
	_ = f.nameless.Close()
	f.NewFile.Discard()
}
