package durable

import (
	"io"
	"sync"
)

// ErrorReader reads from R and stores its first error, except io.EOF.
type ErrorReader struct {
	R io.Reader
	failure
}

func (r *ErrorReader) Read(p []byte) (int, error) {
	n, err := r.R.Read(p)
	if err != io.EOF { // not errors.Is: the error of a broken connection may wrap io.EOF
		r.note(err)
	}
	return n, err
}

// ErrorWriter writes to W and stores its first error.
type ErrorWriter struct {
	W io.Writer
	failure
}

func (w *ErrorWriter) Write(p []byte) (int, error) {
	n, err := w.W.Write(p)
	w.note(err)
	return n, err
}

// failure stores the first error of a reader or writer. A decoder may call them from another goroutine.
type failure struct {
	mu  sync.Mutex
	err error
}

func (f *failure) note(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = err
	}
}

// Err returns the stored error, or nil.
func (f *failure) Err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}
