package ssh

import (
	"bytes"
	"io"
	"strings"
	"sync"
	"sync/atomic"
)

// mark is the first line that a command prints on both streams. ssh, a login shell and sudo may print something before it,
// such as the greeting in a ~/.bashrc.
const mark = "etcd-restore-begins-here"

// marked is a writer that passes on only the output after the mark.
type marked struct {
	to    io.Writer
	begun atomic.Bool

	mu    sync.Mutex
	noise []byte // the end of the output before the mark
}

func (m *marked) Write(p []byte) (int, error) {
	if m.begun.Load() {
		return m.to.Write(p)
	}

	m.mu.Lock()
	noise, ours, found := bytes.Cut(append(m.noise, p...), []byte(mark+"\n"))
	m.noise = noise[max(0, len(noise)-maxTail):]
	m.mu.Unlock()
	m.begun.Store(found)

	if len(ours) > 0 {
		if _, err := m.to.Write(ours); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// before returns the output before the mark.
func (m *marked) before() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return string(m.noise)
}

func orDiscard(w io.Writer) io.Writer {
	if w == nil {
		return io.Discard
	}
	return w
}

// tail is a writer that stores the last maxTail bytes.
type tail struct {
	mu   sync.Mutex
	kept bytes.Buffer
}

// maxTail is how much of ssh's messages is kept, from their end.
const maxTail = 16 << 10 // bytes

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := len(p)
	if n > maxTail {
		p = p[n-maxTail:]
	}
	if more := t.kept.Len() + len(p) - maxTail; more > 0 {
		t.kept.Next(more)
	}
	t.kept.Write(p)
	return n, nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.kept.String()
}

func lastLine(s string) string {
	s = strings.TrimSpace(s)
	return strings.TrimSpace(s[strings.LastIndex(s, "\n")+1:])
}
