package agent

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

var (
	// ErrUploadBusy is returned if another process uploads the same file.
	ErrUploadBusy = errors.New("another process is uploading this file")
	// ErrUploadName is returned if a path cannot be a file of the store.
	ErrUploadName = errors.New("not a file that can be sent")
)

// Store is an open directory of uploads.
type Store struct {
	path string
	root *os.Root
}

// OpenStore opens the directory, and creates it if necessary. The caller has to close the Store.
func OpenStore(path string) (*Store, error) {
	if err := transport.MakeFolder(path); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	return &Store{path, root}, nil
}

// Close closes the directory.
func (s *Store) Close() { _ = s.root.Close() }

// Path returns the path of a file in the store.
func (s *Store) Path(name string) string { return filepath.Join(s.path, name) }

// upload is a file that is being received.
type upload struct {
	*durable.File
	urgent           bool   // no etcd serves from this disk
	path             string // of the complete file
	have, size       int64  // bytes
	synced, reported int64  // bytes
	report           func(transport.Arrived) error
	hash             hash.Hash // of the written bytes; nil if an earlier upload has written some
	err              error     // of the disk, or of report
}

// begin reports how much of the file the store has, and checks that there is space for the
// rest.
func (u *upload) begin() error {
	info, err := u.Stat()
	if err != nil {
		return err
	}
	u.have = info.Size()
	if u.have > u.size { // cannot be from an upload of this file
		u.have = 0
		if err := u.Truncate(0); err != nil {
			return err
		}
	}

	if _, err := u.Seek(u.have, io.SeekStart); err != nil {
		return err
	}

	u.synced = u.have
	u.reported = u.have
	if u.have == 0 {
		u.hash = sha256.New()
	}

	free, _, err := durable.Space(filepath.Dir(u.path))
	if err != nil {
		return err
	}
	if free < u.size-u.have {
		return noSpace(filepath.Dir(u.path), fmt.Errorf("%d bytes are needed, and %d are free", u.size-u.have, free))
	}

	first := u.arrived()
	first.Dense = true
	return u.report(first)
}

func (u *upload) arrived() transport.Arrived { return transport.Arrived{Path: u.path, Have: u.have} }

// receive reads the input until it ends or breaks. Neither is an error.
func (u *upload) receive(ctx context.Context, in io.Reader) error {
	if u.have == u.size {
		return nil
	}

	r, w := io.Pipe()
	defer r.Close()
	input := &watched{Reader: in}
	watching, end := context.WithCancel(ctx)
	defer end()
	go func() { w.CloseWithError(input.watch(watching, u.File.File)) }()
	go func() {
		_, err := io.Copy(struct{ io.Writer }{w}, input)
		w.CloseWithError(err)
	}()

	err := u.decompress(bufio.NewReader(r))
	if u.err != nil {
		return newfileError(filepath.Dir(u.path), u.err)
	}
	if u.have == u.size {
		return nil
	}

	if err == nil {
		err = io.ErrUnexpectedEOF
	}
	last := u.arrived()
	last.Broken = err.Error()
	return errors.Join(u.Sync(), u.report(last))
}

func (u *upload) decompress(r *bufio.Reader) error {
	if !transport.IsCompressed(r) {
		return transport.Decompress(u, r)
	}
	file := &transport.CompressSource{ReaderAt: u.File}
	err := transport.DecompressFile(u, r, file, u.have)
	if u.err == nil {
		u.err = file.Err
	}
	return err
}

// Write implements io.Writer.
func (u *upload) Write(p []byte) (int, error) {
	if u.have+int64(len(p)) > u.size {
		return 0, fmt.Errorf("more than the %d bytes of the file", u.size)
	}

	n, err := u.File.Write(p)
	u.have += int64(n)
	if u.hash != nil {
		u.hash.Write(p[:n])
	}

	if err == nil && !u.urgent && u.have-u.synced >= syncEvery {
		err = u.Sync()
		u.synced = u.have
	}
	if err == nil && u.have-u.reported >= max(reportEvery, u.size/maxReports) {
		err = u.report(u.arrived())
		u.reported = u.have
	}

	u.err = err
	return n, err
}

// digest returns the SHA-256 of the file in hexadecimal.
func (u *upload) digest(ctx context.Context) (string, error) {
	if u.hash != nil {
		return hex.EncodeToString(u.hash.Sum(nil)), nil
	}
	sum, _, err := transport.Digest(ctx, io.NewSectionReader(u.File, 0, u.size))
	return sum, err
}

// Send writes a file of the store to w, compressed, starting at an offset.
func (s *Store) Send(ctx context.Context, path string, offset int64, w io.Writer) error {
	file, size, err := s.openToSend(path, offset)
	if err != nil {
		return err
	}
	defer file.Close()
	return transport.Compress(w, transport.UnlessDone(ctx, io.NewSectionReader(file, offset, size-offset)))
}

// SendDense is like Send, with a stronger compression that only Receive and transport.Fetch can read.
func (s *Store) SendDense(ctx context.Context, path string, offset int64, w io.Writer) error {
	file, size, err := s.openToSend(path, offset)
	if err != nil {
		return err
	}
	defer file.Close()
	return transport.SendAdaptive(ctx, w, file, offset, size, transport.Thorough)
}

// openToSend opens a file of the store that has at least offset bytes, and returns its size.
func (s *Store) openToSend(path string, offset int64) (*os.File, int64, error) {
	name := filepath.Base(path)
	if filepath.Clean(path) != s.Path(name) {
		return nil, 0, hint.New(fmt.Errorf("%w: %q", ErrUploadName, path), "only files in %s can be fetched", hint.Path(s.path))
	}

	file, err := s.root.OpenFile(name, os.O_RDONLY|durable.NoFollow|durable.NoWait, 0)
	if err != nil {
		return nil, 0, fmt.Errorf("%w: %w", ErrUploadName, err)
	}

	info, err := file.Stat()
	switch {
	case err != nil:
	case !info.Mode().IsRegular():
		err = fmt.Errorf("%w: %s is not a regular file", ErrUploadName, path)
	case offset < 0 || offset > info.Size():
		err = fmt.Errorf("%w: %s has %d bytes, so it cannot be sent from byte %d", ErrUploadName, path, info.Size(), offset)
	default:
		return file, info.Size(), nil
	}
	file.Close()
	return nil, 0, err
}

// lent is the prefix of files that this node creates for a workstation.
const lent = "lent-"

// Lend returns the path for a file that this node creates for a workstation. The workstation
// fetches the file and then lets the node drop it. The workstation chooses the name, so that
// the file can be dropped even if the answer never arrives.
func (s *Store) Lend(name string) (string, error) {
	if name == "" || strings.Trim(name, "0123456789abcdefghijklmnopqrstuvwxyz") != "" || len(name) > 64 {
		return "", fmt.Errorf("%w: %q", ErrUploadName, name)
	}
	return s.Path(lent + name + ".db"), nil
}

// Drop removes the file that was created under this name, complete or not. It returns no
// error if there is no such file.
func (s *Store) Drop(name string) error {
	path, err := s.Lend(name)
	if err != nil {
		return err
	}

	entries, err := fs.ReadDir(s.root.FS(), ".")
	if err != nil {
		return err
	}

	base := filepath.Base(path)
	var errs []error
	for _, e := range entries {
		isPart := strings.HasPrefix(e.Name(), base+".") && strings.HasSuffix(e.Name(), ".part")
		if e.Name() == base || isPart {
			if err := s.root.Remove(e.Name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
				errs = append(errs, err)
			}
		}
	}

	if err := errors.Join(errs...); err != nil {
		return hint.New(err, "remove it on the node: rm %s", hint.Path(path))
	}
	return nil
}
