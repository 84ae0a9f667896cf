package bounded

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// WriterWait is how long ReadFile waits until a process opens a named pipe for writing. That process may then take any
// time, for example to ask for a passphrase.
const WriterWait = 5 * time.Second

// ErrNoWriter is returned for a named pipe that has no writer after WriterWait.
var ErrNoWriter = errors.New("it is a pipe, and no process has opened it for writing")

// ReadFile is like os.ReadFile with a limit. The file may be a pipe or a device: then all calls in this process return
// what the first one has read. Every error contains an *fs.PathError.
func ReadFile(path string, limit Limit) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && isStream(info) {
		return readOnce(path, info, limit)
	}
	return readFile(path, limit)
}

func readFile(path string, limit Limit) ([]byte, error) {
	file, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	text, err := Read(file, limit)
	if errors.Is(err, ErrTooLarge) {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return text, err
}

// Open is like os.Open, but gives up on a named pipe that has no writer after WriterWait.
func Open(path string) (*os.File, error) { return open(path, WriterWait) }

func open(path string, wait time.Duration) (*os.File, error) {
	if !isPipe(path) {
		return os.Open(path)
	}

	type result struct {
		file *os.File
		err  error
	}
	opened := make(chan result, 1)
	go func() { // without a writer, this goroutine waits until the process ends
		file, err := os.Open(path)
		opened <- result{file, err}
	}()

	select {
	case r := <-opened:
		return r.file, r.err
	case <-time.After(wait):
		err := &fs.PathError{Op: "open", Path: path, Err: fmt.Errorf("%w within %s", ErrNoWriter, wait)}
		return nil, hint.New(err, "start the writer first, or give a regular file")
	}
}

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

// Check returns ErrTooLarge if a file that a library is about to read exceeds limit. It leaves all other errors to that
// library. It accepts every pipe and terminal, because they can only be read once.
func Check(path string, limit Limit) error {
	if sizeOf(path, limit) > int64(limit) {
		return &fs.PathError{Op: "read", Path: path, Err: tooLarge(limit)}
	}
	return nil
}

// sizeOf returns the size of a file, or 0 if that is unknown. It counts the bytes of a device, until they exceed limit.
func sizeOf(path string, limit Limit) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	if info.Mode()&fs.ModeDevice == 0 {
		return info.Size()
	}

	device, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer device.Close()
	if _, err := device.Seek(0, io.SeekStart); err != nil { // a terminal
		return 0
	}

	size, _ := io.CopyN(io.Discard, device, int64(limit)+1) // after an error, size is a lower bound
	return size
}

// KeyPair is like tls.LoadX509KeyPair with the limit File.
func KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := ReadFile(certFile, File)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadFile(keyFile, File)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
