package bounded

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"sync"
)

// drained contains what this process has read from pipes and terminals, by path. A second read would find them empty.
// Like the standard input, this state belongs to the process, and not to one of its components.
var drained = struct {
	sync.Mutex
	byPath map[string]drainedFile
}{byPath: map[string]drainedFile{}}

type drainedFile struct {
	info fs.FileInfo // identifies the pipe, because a path such as /dev/fd/63 can be used again
	text []byte
}

// isStream reports whether a file is a pipe, or a device such as a terminal.
func isStream(info fs.FileInfo) bool { return info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0 }

// OpenAgain is like os.Open, but a pipe can be opened several times. Only a pipe is read into memory, up to limit.
func OpenAgain(path string, limit Limit) (io.ReadCloser, error) {
	if info, err := os.Stat(path); err == nil && isStream(info) {
		text, err := readOnce(path, info, limit)
		return io.NopCloser(bytes.NewReader(text)), err
	}
	return os.Open(path)
}

// readOnce returns the content of a pipe or a terminal. Only the first successful call reads it.
func readOnce(path string, info fs.FileInfo, limit Limit) ([]byte, error) {
	drained.Lock()
	defer drained.Unlock()

	file, known := drained.byPath[path]
	if !known || !os.SameFile(file.info, info) {
		text, err := readFile(path, limit)
		if err != nil {
			return nil, err
		}
		file = drainedFile{info, text}
		drained.byPath[path] = file
	}

	if int64(len(file.text)) > int64(limit) {
		return nil, &fs.PathError{Op: "read", Path: path, Err: tooLarge(limit)}
	}
	return bytes.Clone(file.text), nil
}
