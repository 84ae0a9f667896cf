package transport

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"strconv"
	"sync"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
)

// Send copies a file to a node and returns its path there. If the node already has the file,
// it is only checked. An interrupted transfer continues where it stopped: in this call if
// the connection can be restored, otherwise in the next one.
//
// Send runs the command "node receive", which first reports how much of the file it has. Then
// Send writes the rest to its standard input, compressed, while the command reports progress.
func Send(ctx context.Context, n Node, f File, p Progress) (string, error) {
	var tries tries
	wrong := false
	for {
		a, err := send(ctx, n, f, p)
		switch {
		case ctx.Err() != nil:
			return "", ctx.Err()
		case err != nil && !errors.Is(err, ErrConnection):
			return "", err
		case a.Complete && err == nil:
			return a.Path, nil
		case a.Wrong && wrong:
			return "", hint.New(fmt.Errorf("%s: %w: %s", n.Name(), ErrDigest, f.Path), "check the disk and memory of the node: dmesg")
		case a.Wrong:
			if err := unchanged(ctx, f); err != nil {
				return "", err
			}
			wrong, tries.best = true, 0
			continue
		case err == nil:
			err = fmt.Errorf("%s: %w: it received %d of %d bytes: %s", n.Name(), ErrConnection, a.Have, f.Size, a.Broken)
		}
		if !tries.again(ctx, a.Have) && ctx.Err() == nil {
			return "", hint.New(fmt.Errorf("send %s: %w", f.Path, err), "run it again: it continues where it stopped")
		}
	}
}

// unchanged checks that the file has not changed since OpenFile.
func unchanged(ctx context.Context, f File) error {
	now, err := OpenFile(ctx, f.Path)
	if err == nil && now != f {
		err = hint.New(fmt.Errorf("%w: %s has changed while it was sent", ErrFile, f.Path), "send a copy of the file that no program changes")
	}
	return err
}

// send is one attempt. It returns the last report of the node.
func send(ctx context.Context, n Node, f File, p Progress) (Arrived, error) {
	file, err := os.Open(f.Path)
	if err != nil {
		return Arrived{}, err
	}
	defer file.Close()
	r, w := io.Pipe()
	answers := &answers{first: make(chan int64, 1), report: func(have int64) {
		if p != nil {
			p.Sent(n.Name(), have, f.Size)
		}
	}}
	read := make(chan error, 1)
	ended, end := context.WithCancel(ctx)
	go func() {
		select {
		case have := <-answers.first:
			part := &errorKeeper{r: io.NewSectionReader(file, have, f.Size-have)}
			w.CloseWithError(Compress(w, part))
			read <- part.err
		case <-ended.Done(): // the command ended before its first report
			read <- nil
		}
	}()
	err = n.Run(ctx, Command{
		Args:   []string{"node", "receive", "--size", strconv.FormatInt(f.Size, 10), "--sha256", f.SHA256},
		Stdin:  r,
		Stdout: answers,
	})
	end()
	r.Close() // ends Compress, which may still be writing
	if readErr := <-read; readErr != nil {
		return answers.latest(), fmt.Errorf("read %s: %w", f.Path, readErr)
	}
	return answers.latest(), err
}

// errorKeeper stores the errors of a reader, so that they can be distinguished from those of the writer to
// which its data is copied.
type errorKeeper struct {
	r   io.Reader
	err error
}

func (m *errorKeeper) Read(p []byte) (int, error) {
	n, err := m.r.Read(p)
	if err != nil && err != io.EOF {
		m.err = err
	}
	return n, err
}

// answers parses the reports of node receive.
type answers struct {
	mu     sync.Mutex // a transport may return before its last write to Stdout
	line   []byte
	last   Arrived
	begun  bool
	first  chan int64 // receives the number of bytes in the first report
	report func(have int64)
}

// latest returns the last report.
func (a *answers) latest() Arrived {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last
}

func (a *answers) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := len(p)
	for {
		before, after, whole := bytes.Cut(p, []byte("\n"))
		if a.line = append(a.line, before...); len(a.line) > maxLine {
			return 0, fmt.Errorf("%w: an answer of more than %d bytes", ErrProgram, maxLine)
		}
		if !whole {
			return n, nil
		}
		if err := a.take(); err != nil {
			return 0, err
		}
		p = after
	}
}

func (a *answers) take() error {
	var now Arrived
	if err := json.Unmarshal(a.line, &now); err != nil || now.Have < 0 {
		return fmt.Errorf("%w: it answered %q", ErrProgram, a.line)
	}
	a.line, a.last = nil, now
	a.report(now.Have)
	if !a.begun {
		a.begun = true
		a.first <- now.Have
	}
	return nil
}

// Fetch copies a file from a node to w, and checks its size and SHA-256. The file must
// be in Uploads, where the command "node save" writes it. If the connection breaks, Fetch
// continues where it stopped. After an error, w contains the received part. Fetch does not
// sync w.
func Fetch(ctx context.Context, n Node, path string, size int64, sha256hex string, w *os.File, p Progress) error {
	var tries tries
	s := &sink{w: w, hash: sha256.New(), size: size, report: func(have int64) {
		if p != nil {
			p.Sent(n.Name(), have, size)
		}
	}}
	wrong := false
	for {
		err := fetch(ctx, n, path, s)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case s.err != nil:
			return s.err
		case err != nil && !errors.Is(err, ErrConnection):
			return err
		case s.have == size && hex.EncodeToString(s.hash.Sum(nil)) == sha256hex:
			return nil
		case s.have == size && wrong:
			return hint.New(fmt.Errorf("%s: %w: %s", n.Name(), ErrDigest, path), "check the disk and memory of the node: dmesg")
		case s.have == size:
			wrong, tries.best = true, 0
			if err := s.restart(); err != nil {
				return err
			}
			continue
		case err == nil:
			err = fmt.Errorf("%s: %w: it sent %d of %d bytes", n.Name(), ErrConnection, s.have, size)
		}
		if !tries.again(ctx, s.have) && ctx.Err() == nil {
			return fmt.Errorf("fetch %s: %w", path, err)
		}
	}
}

// fetch is one attempt.
func fetch(ctx context.Context, n Node, path string, s *sink) error {
	r, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		// The error is ignored, because the size shows whether the stream was complete.
		r.CloseWithError(Decompress(s, r))
	}()
	err := n.Run(ctx, Command{
		Args:   []string{"node", "send", "--offset", strconv.FormatInt(s.have, 10), "--", path},
		Stdout: w,
	})
	w.Close()
	<-written
	return err
}

// sink writes and hashes a file that arrives in pieces.
type sink struct {
	w          *os.File
	hash       hash.Hash
	have, size int64
	err        error // of writing to w
	report     func(have int64)
}

func (s *sink) Write(p []byte) (int, error) {
	if s.have+int64(len(p)) > s.size {
		s.err = fmt.Errorf("%w: it is longer than the %d bytes that it should have", ErrDigest, s.size)
		return 0, s.err
	}
	n, err := s.w.WriteAt(p, s.have)
	s.hash.Write(p[:n])
	s.have += int64(n)
	s.err = err
	s.report(s.have)
	return n, err
}

func (s *sink) restart() error {
	s.have = 0
	s.hash.Reset()
	return s.w.Truncate(0)
}
