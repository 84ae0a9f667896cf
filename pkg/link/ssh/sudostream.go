package ssh

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"syscall"
	"time"
)

// EncryptedVerb is the only argument of the program when a transport starts it as an agent with encrypted streams.
const EncryptedVerb = "encrypted-agent"

// ErrDamagedStream is returned if a stream is not what the other side has written.
var ErrDamagedStream = errors.New("the encrypted stream is damaged")

// Sizes in bytes.
const (
	keySize    = 32
	lengthSize = 4
	frameSize  = 65536 // of the data in a frame, at most
)

// encryptedStreams exchanges keys with the other side, and returns the readable streams. A write to out must not wait for a read from
// in. The error is io.EOF if the other side has sent nothing.
func encryptedStreams(in io.Reader, out io.Writer) (io.Reader, io.WriteCloser, error) {
	private, err := ecdh.X25519().GenerateKey(rand.Reader)
	if err != nil {
		return nil, nil, err
	}

	ours := private.PublicKey().Bytes()
	theirs := make([]byte, keySize)
	if _, err := out.Write(ours); err != nil {
		return nil, nil, err
	}
	if _, err := io.ReadFull(in, theirs); err != nil {
		return nil, nil, err
	}

	public, err := ecdh.X25519().NewPublicKey(theirs)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrDamagedStream, err)
	}
	secret, err := private.ECDH(public)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrDamagedStream, err)
	}

	received, err := newDirection(secret, theirs, ours)
	if err != nil {
		return nil, nil, err
	}
	sent, err := newDirection(secret, ours, theirs)
	return &reader{direction: received, from: in}, &writer{direction: sent, to: out}, err
}

// receiptTimeout limits the wait of an agent whose link has dropped unnoticed.
const receiptTimeout = time.Minute

// ServeEncrypted runs an agent with the readable streams, and returns its exit code. Before that, it waits until the other side has the
// whole output and closes in, because a sudo with an I/O log can lose the last output of a command that has ended.
func ServeEncrypted(in io.Reader, out io.Writer, agent func(io.Reader, io.Writer) int) int {
	from, to, err := encryptedStreams(in, out)
	if err != nil { // the other side has gone
		return 1
	}

	code := agent(from, to)
	if to.Close() != nil {
		return code
	}

	received := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, in)
		close(received)
	}()
	select {
	case <-received:
	case <-time.After(receiptTimeout):
	}
	return code
}

// direction is the state of one stream.
type direction struct {
	aead   cipher.AEAD
	frames uint64
	buffer []byte // for one frame
}

func newDirection(secret, sender, receiver []byte) (direction, error) {
	key, err := hkdf.Key(sha256.New, secret, slices.Concat(sender, receiver), EncryptedVerb, keySize)
	if err != nil {
		return direction{}, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return direction{}, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return direction{}, err
	}
	return direction{aead: aead, buffer: make([]byte, lengthSize+frameSize+aead.Overhead())}, nil
}

// nextNonce counts a frame, and returns its nonce.
func (d *direction) nextNonce() []byte {
	d.frames++
	nonce := make([]byte, d.aead.NonceSize())
	binary.BigEndian.PutUint64(nonce, d.frames)
	return nonce
}

type writer struct {
	mu sync.Mutex // like a file, it may be used concurrently
	direction
	to io.Writer
}

func (w *writer) Write(p []byte) (n int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for data := range slices.Chunk(p, frameSize) {
		if err := w.writeFrame(data); err != nil {
			return n, err
		}
		n += len(data)
	}
	return n, nil
}

// Close marks the stream as complete.
func (w *writer) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.writeFrame(nil)
}

func (w *writer) writeFrame(data []byte) error {
	frame := binary.BigEndian.AppendUint32(w.buffer[:0], uint32(len(data)))
	_, err := w.to.Write(w.aead.Seal(frame, w.nextNonce(), data, nil))
	return err
}

type reader struct {
	direction
	from   io.Reader
	unread []byte
	err    error
}

func (r *reader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		r.unread, r.err = r.readFrame()
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, r.err
}

func (r *reader) readFrame() ([]byte, error) {
	if err := r.fill(r.buffer[:lengthSize]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(r.buffer)
	if size > frameSize {
		return nil, ErrDamagedStream
	}

	frame := r.buffer[:int(size)+r.aead.Overhead()]
	if err := r.fill(frame); err != nil {
		return nil, err
	}

	data, err := r.aead.Open(frame[:0], r.nextNonce(), frame, nil)
	if err != nil {
		return nil, ErrDamagedStream
	}
	if size == 0 {
		return nil, io.EOF
	}
	return data, nil
}

func (r *reader) fill(p []byte) error {
	_, err := io.ReadFull(r.from, p)
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// SyscallConn returns the file of the stream, so that an agent can notice its end without reading it.
func (r *reader) SyscallConn() (syscall.RawConn, error) {
	if f, is := r.from.(syscall.Conn); is {
		return f.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
