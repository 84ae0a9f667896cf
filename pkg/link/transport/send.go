package transport

import (
	"bufio"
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
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// Send copies a file to a node and returns its path there. If the node already has the file,
// it is only checked. An interrupted transfer continues where it stopped: in this call if
// the connection can be restored, otherwise in the next one.
//
// Send runs the command "node receive", which first reports how much of the file it has. Then
// Send writes the rest to its standard input, compressed, while the command reports progress.
func Send(ctx context.Context, n Node, f File, p Progress) (string, error) {
	return delivery{
		to: n, file: f, progress: p, feed: f.compress,
		check: func() error { return unchanged(ctx, f) },
	}.run(ctx)
}

// compress writes the file from an offset, for node receive. It only returns the errors of the file.
func (f File) compress(ctx context.Context, first Arrived, w io.Writer) error {
	file, release, err := f.open()
	if err != nil {
		return err
	}
	defer release()

	source := &CompressSource{ReaderAt: file}
	if first.Dense {
		_ = SendAdaptive(ctx, w, source, first.Have, f.Size, Thorough)
	} else {
		_ = Compress(w, io.NewSectionReader(source, first.Have, f.Size-first.Have))
	}

	if errors.Is(source.Err, io.EOF) {
		return unchanged(ctx, f)
	} else if source.Err != nil {
		return fmt.Errorf("read %s: %w", f.Path, source.Err)
	}
	return nil
}

// open returns the bytes of the file.
func (f File) open() (_ io.ReaderAt, release func(), _ error) {
	if f.Content != nil {
		return f.Content, func() {}, nil
	}
	file, err := os.Open(f.Path)
	return file, func() { file.Close() }, err
}

// delivery is the transfer of a file to the command "node receive".
type delivery struct {
	to       Node
	file     File
	progress Progress // may be nil
	flags    []string // more flags of the command

	// feed writes the input of the command, after its first report.
	feed func(ctx context.Context, first Arrived, w io.Writer) error
	// check returns an error if the source is the reason why the file has arrived damaged. It may be nil.
	check func() error
}

// run returns the path of the file on the node. If the file arrives damaged, run sends it once more.
func (d delivery) run(ctx context.Context) (string, error) {
	for range 2 {
		a, err := d.all(ctx)
		switch {
		case ctx.Err() != nil:
			return "", ctx.Err()
		case errors.Is(err, ErrConnection):
			return "", hint.New(fmt.Errorf("send %s: %w", d.file.Path, err), "to continue where it stopped, %s", hint.Again())
		case err != nil:
			return "", err
		case a.Complete:
			return a.Path, nil
		case d.check != nil:
			if err := d.check(); err != nil {
				return "", err
			}
		}
	}
	return "", damaged(d.to, d.file.Path)
}

func damaged(n Node, path string) error {
	return hint.New(fmt.Errorf("%s: %w: %s", n.Name(), ErrDigest, path), "check the disk and memory of the node: dmesg")
}

// all sends the missing bytes, over as many connections as it takes. It returns the last report of the node.
func (d delivery) all(ctx context.Context) (a Arrived, err error) {
	var best int64
	err = Bridge(ctx, d.to.Name(), func(advanced func()) (err error) {
		if a, err = d.attempt(ctx); a.Have > best {
			best = a.Have
			advanced()
		}

		switch {
		case a.Wrong:
			return nil
		case err != nil:
			return err
		case a.Complete:
			return nil
		case a.PeerFailed:
			return fmt.Errorf("%s (nodes use the TCP ports %d to %d for this)", clean(a.Broken), FirstPeerPort, LastPeerPort)
		}
		return fmt.Errorf("%s: %w: it received %d of %d bytes: %s", d.to.Name(), ErrConnection, a.Have, d.file.Size, clean(a.Broken))
	})
	return a, err
}

// unchanged checks that the file has not changed since OpenFile.
func unchanged(ctx context.Context, f File) error {
	file, release, err := f.open()
	if err != nil {
		return err
	}
	defer release()
	sum, size, err := Digest(ctx, io.NewSectionReader(file, 0, f.Size+1))
	if err == nil && (size != f.Size || sum != f.SHA256) {
		err = hint.New(fmt.Errorf("%w: %s has changed while it was sent", ErrFile, f.Path), "send a copy of the file that no program changes")
	}
	return err
}

// attempt runs node receive once. It returns the last report of the node.
func (d delivery) attempt(ctx context.Context) (Arrived, error) {
	r, w := io.Pipe()
	answers := &answers{first: make(chan Arrived, 1), report: func(have int64) {
		if d.progress != nil {
			d.progress.Sent(d.to.Name(), have, d.file.Size)
		}
	}}

	attempt, end := context.WithCancel(ctx)
	var feeding sync.WaitGroup
	var feedErr error
	feeding.Go(func() {
		defer w.Close()
		defer end()
		select {
		case first := <-answers.first:
			if first.Have >= d.file.Size {
				return
			}
			if err := d.feed(attempt, first, w); attempt.Err() == nil {
				feedErr = err
			}
		case <-attempt.Done(): // the command ended before its first report
		}
	})

	err := d.to.Run(ctx, Command{
		Args:   slices.Concat([]string{"node", "receive", "--size", strconv.FormatInt(d.file.Size, 10), "--sha256", d.file.SHA256}, d.flags, d.file.urgentFlag()),
		Stdin:  r,
		Stdout: answers,
	})
	if answers.latest().PeerFailed {
		task.Wait(attempt, senderGrace)
	}

	end()
	r.Close() // ends feed, which may still be writing
	feeding.Wait()

	last := answers.latest()
	if err == nil && !last.Complete {
		err = feedErr
	}
	return last, err
}

// senderGrace is how long the error of a sending node is awaited after the receiving node has failed to connect to it. If
// the link to the sender has dropped, the network between the nodes is not the cause.
const senderGrace = time.Second

// answers parses the reports of node receive.
type answers struct {
	mu     sync.Mutex // a transport may return before its last write to Stdout
	line   []byte
	last   Arrived
	begun  bool
	first  chan Arrived // receives the first report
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
		a.line = append(a.line, before...)
		if len(a.line) > maxLine {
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

	a.line = nil
	a.last = now
	a.report(now.Have)
	if !a.begun {
		a.begun = true
		a.first <- now
	}
	return nil
}

// Fetch copies a file from a node to w, and checks its size and SHA-256. The file must
// be in Uploads, where the command "node save" writes it. If the connection breaks, Fetch
// continues where it stopped. After an error, w contains the received part, and another
// call continues after it. Fetch does not sync w.
func Fetch(ctx context.Context, n Node, path string, size int64, sha256hex string, w *os.File, p Progress) error {
	s := &sink{w: w, hash: sha256.New(), size: size, report: func(have int64) {
		if p != nil {
			p.Sent(n.Name(), have, size)
		}
	}}

	s.have, _ = io.Copy(s.hash, UnlessDone(ctx, io.NewSectionReader(w, 0, size))) // what cannot be read is fetched again
	if _, err := w.ReadAt(make([]byte, 1), 0); err == nil || err == io.EOF {      // w may be open only for writing
		s.flags = []string{denseFlag}
	}

	for first := true; ; first = false {
		err := Bridge(ctx, n.Name(), func(advanced func()) error {
			before := s.have
			err := fetch(ctx, n, path, s)
			if s.have > before {
				advanced()
			}
			return err
		})

		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ErrConnection):
			return fmt.Errorf("fetch %s: %w", path, err)
		case err != nil:
			return err
		case hex.EncodeToString(s.hash.Sum(nil)) == sha256hex:
			return nil
		case !first:
			return damaged(n, path)
		}

		if err := s.restart(); err != nil {
			return err
		}
	}
}

// fetch is one attempt. It returns nil if all bytes have arrived.
func fetch(ctx context.Context, n Node, path string, s *sink) error {
	r, w := io.Pipe()
	command := sendCommand(path, s.have, w, s.flags...)
	written := make(chan struct{})
	go func() {
		defer close(written)
		// The error is ignored, because the size shows whether the stream was complete.
		r.CloseWithError(s.decompress(bufio.NewReader(r)))
	}()

	err := n.Run(ctx, command)
	w.Close()
	<-written

	switch {
	case s.err != nil:
		return s.err
	case s.have == s.size && errors.Is(err, ErrConnection):
		return nil
	case s.have < s.size && err == nil:
		return fmt.Errorf("%s: %w: it sent %d of %d bytes", n.Name(), ErrConnection, s.have, s.size)
	}
	return err
}

// denseFlag lets node send compress for a slow link.
const denseFlag = "--dense"

// urgentFlag returns the flag of node send and node receive for an urgent file.
func (f File) urgentFlag() []string {
	if f.Urgent {
		return []string{"--urgent"}
	}
	return nil
}

// sendCommand returns the command that writes a file of a node to w, from an offset.
func sendCommand(path string, offset int64, w io.Writer, flags ...string) Command {
	return Command{Args: slices.Concat([]string{"node", "send", "--offset", strconv.FormatInt(offset, 10)}, flags, []string{"--", path}), Stdout: w}
}

// sink writes and hashes a file that arrives in pieces.
type sink struct {
	w          *os.File
	hash       hash.Hash
	have, size int64
	err        error    // of w
	flags      []string // of node send
	report     func(have int64)
}

func (s *sink) decompress(r *bufio.Reader) error {
	if !IsCompressed(r) {
		return Decompress(s, r)
	}
	file := &CompressSource{ReaderAt: s.w}
	err := DecompressFile(s, r, file, s.have)
	if s.err == nil {
		s.err = file.Err
	}
	return err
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
