package wrapping

import (
	"bytes"
	"io"
)

// lookahead is a reader whose next bytes can be inspected. An error of the source is returned after the bytes before it.
type lookahead struct {
	source io.Reader
	buffer bytes.Buffer
	err    error // with which the source has ended
}

// peek returns the next n bytes, or fewer if the source ends. They are valid until the next call of a method.
func (l *lookahead) peek(n int) []byte {
	if missing := n - l.buffer.Len(); missing > 0 && l.err == nil {
		_, l.err = io.CopyN(&l.buffer, l.source, int64(missing))
	}
	return l.buffer.Bytes()[:min(n, l.buffer.Len())]
}

// skip drops n bytes that peek has returned.
func (l *lookahead) skip(n int) { l.buffer.Next(n) }

// endsWithin reports whether fewer than n bytes are left.
func (l *lookahead) endsWithin(n int) bool { return len(l.peek(n)) < n }

// failure returns the error of the source so far, except io.EOF.
func (l *lookahead) failure() error {
	if l.err == io.EOF { // not errors.Is: the error of a broken connection may wrap io.EOF
		return nil
	}
	return l.err
}

func (l *lookahead) Read(p []byte) (int, error) {
	if l.buffer.Len() > 0 {
		return l.buffer.Read(p)
	}
	if l.err != nil {
		return 0, l.err
	}

	n, err := l.source.Read(p)
	l.err = err
	return n, err
}
