package snapshot

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// Trailer is the result of comparing the database with the SHA-256 after it.
type Trailer string

// The states of a trailer.
const (
	TrailerMatched    Trailer = "matched"
	TrailerMismatched Trailer = "mismatched"
	TrailerMissing    Trailer = "missing"
)

// Sums has the SHA-256 hashes of a snapshot, in hexadecimal. "" means unknown.
type Sums struct {
	Database string // without the trailer
	File     string // with the trailer; if that is missing, with Database as the trailer
}

// digests is the result of Digest.
type digests struct {
	Sums
	state Trailer
}

// Digest returns the SHA-256 of the database, and the result of comparing it with the trailer. It reads the
// file from beginning to end. It can run at the same time as a scan of the pages, which then finds them in
// the page cache. The result is stored, and computed again only if the file has changed.
func (s *File) Digest(ctx context.Context) (sum string, state Trailer, err error) {
	d := s.digests.Load()
	if d == nil || s.Unchanged() != nil {
		if d, err = s.digest(ctx); err != nil {
			return "", "", err
		}
		s.digests.Store(d)
	}
	return d.Database, d.state, nil
}

// Sums returns the hashes that Digest has computed, unless the file has changed since.
func (s *File) Sums() Sums {
	if d := s.digests.Load(); d != nil && s.Unchanged() == nil {
		return d.Sums
	}
	return Sums{}
}

// ContentSHA256 returns the one of the Sums that covers all of Content.
func (s *File) ContentSHA256() string {
	if s.HasTrailer() {
		return s.Sums().File
	}
	return s.Sums().Database
}

// FileSHA256 is like ContentSHA256, but returns "" if the content differs from the file, because that is wrapped.
func (s *File) FileSHA256() string {
	if s.unpacked {
		return ""
	}
	return s.ContentSHA256()
}

func (s *File) digest(ctx context.Context) (*digests, error) {
	h := sha256.New()
	if _, err := io.CopyBuffer(h, task.Reader(ctx, io.NewSectionReader(s.f, 0, s.size)), make([]byte, 1<<20)); err != nil {
		return nil, fmt.Errorf("read %s: %w", s.name, err)
	}
	got := h.Sum(nil)

	trailer := got
	state := TrailerMissing
	if s.HasTrailer() {
		var err error
		if trailer, err = s.trailer(); err != nil {
			return nil, err
		}
		state = TrailerMismatched
		if bytes.Equal(got, trailer) {
			state = TrailerMatched
		}
	}

	h.Write(trailer)
	return &digests{Sums{hex.EncodeToString(got), hex.EncodeToString(h.Sum(nil))}, state}, nil
}

// assume lets Digest use the hashes of an earlier step, if the trailer shows that they are for this snapshot.
func (s *File) assume(known Sums) {
	if known.Database == "" {
		return
	}
	if s.unpacked {
		known.File = "" // it may be the hash of the wrapped file
	}
	if claimed, err := s.ClaimedSHA256(); err == nil && claimed == known.Database {
		s.digests.CompareAndSwap(nil, &digests{known, TrailerMatched})
	}
}

// digesting is a call of Digest that runs in the background.
type digesting struct {
	sum   string
	state Trailer
	err   error
	done  chan struct{}
	stop  context.CancelFunc
}

func (s *File) startDigest(ctx context.Context) *digesting {
	ctx, stop := context.WithCancel(ctx)
	d := &digesting{done: make(chan struct{}), stop: stop}
	go func() {
		defer close(d.done)
		d.sum, d.state, d.err = s.Digest(ctx)
	}()
	return d
}

// wait waits until Digest has ended, and returns its error.
func (d *digesting) wait() error {
	<-d.done
	return d.err
}

// abort stops Digest and waits until it has ended.
func (d *digesting) abort() {
	d.stop()
	<-d.done
}

// ClaimedSHA256 returns the SHA-256 in the trailer, in hexadecimal, or "" if there is no trailer. It does not
// check it.
func (s *File) ClaimedSHA256() (string, error) {
	if !s.HasTrailer() {
		return "", nil
	}
	b, err := s.trailer()
	return hex.EncodeToString(b), err
}

// TrailerError returns the error for a trailer in the given state, or nil if it matched.
func TrailerError(name string, state Trailer) error {
	switch state {
	case TrailerMatched:
		return nil
	case TrailerMissing:
		return hint.New(fmt.Errorf("%w: %s", ErrNoTrailer, name),
			"if it is a copy of member/snap/db, restore it with: --skip-hash-check")
	}
	return hint.New(fmt.Errorf("%w: %s: its SHA-256 is not the one in its trailer", ErrCorrupt, name), otherSnapshot)
}

// TrailerError returns the error for a trailer in the given state, or nil if it matched. sum is the SHA-256
// of the database.
func (s *File) TrailerError(sum string, state Trailer) error {
	if state != TrailerMismatched {
		return TrailerError(s.name, state)
	}
	claimed, err := s.ClaimedSHA256()
	if err != nil {
		return err
	}
	return MismatchError(s.name, claimed, sum)
}

// Judge returns the error to report after a reader of the snapshot has returned err. If the snapshot is
// corrupt and its SHA-256 is wrong, too, that is the error for the wrong SHA-256. So all commands report the
// same error, including those that only check the hash.
func (s *File) Judge(ctx context.Context, err error) error {
	if !errors.Is(err, ErrCorrupt) || !s.HasTrailer() {
		return err
	}
	sum, state, failed := s.Digest(ctx)
	if failed != nil {
		return failed
	}
	if wrongSum := s.TrailerError(sum, state); wrongSum != nil {
		return wrongSum
	}
	return err
}

// LostTrailer reports whether the file looks like a snapshot without its trailer: incomplete copies often end
// right before the trailer, or continue with zeros. The database of a member never had a trailer, but can
// look the same after a transaction that wrote nothing. LostTrailer recognizes it by its name.
func (s *File) LostTrailer() bool {
	if s.HasTrailer() || !s.db.Streamed() || filepath.Base(s.name) == "db" {
		return false
	}

	after := make([]byte, 512)
	n, err := s.f.ReadAt(after, s.db.Size())
	if n == 0 && err == io.EOF { // the file ends right after the database
		return true
	}

	// Look for a trailer that zeros follow.
	const header = 16 // size of a page header; an unused page may contain nothing else
	return !zero(after[header:TrailerSize]) && zero(after[TrailerSize:])
}

func zero(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }

// otherSnapshot is the hint for a wrong hash.
const otherSnapshot = "use another copy, or salvage it; if only the hash is wrong, restore with: --skip-hash-check"

// MismatchError returns the error for a database whose SHA-256 is sum, while its trailer contains claimed.
func MismatchError(name, claimed, sum string) error {
	return hint.New(fmt.Errorf("%w: %s: expected sha256 %s, got %s", ErrCorrupt, name, claimed, sum), otherSnapshot)
}
