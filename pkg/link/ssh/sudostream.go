package ssh

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"
)

// EncryptedVerb is the only argument of the program when a transport starts it as an agent with encrypted streams.
const EncryptedVerb = "tls-agent"

var (
	errDamagedStream = errors.New("the encrypted stream is damaged")
	// errCutStream replaces io.EOF, because crypto/tls takes a stream that ends between two records for complete.
	errCutStream = fmt.Errorf("the encrypted stream has ended: %w", io.ErrUnexpectedEOF)
)

// receiptTimeout limits the wait of an agent whose link has dropped unnoticed.
const receiptTimeout = time.Minute

// ServeEncrypted runs an agent with the decrypted streams, and returns its exit code. Before that, it waits until the other side has the
// whole output and closes in, because a sudo with an I/O log can lose the last output of a command that has ended.
func ServeEncrypted(in io.Reader, out io.Writer, agent func(io.Reader, io.Writer) int) int {
	s, err := accept(in, out)
	if err != nil { // the other side has gone
		return 1
	}

	code := agent(s, s)
	if s.CloseWrite() != nil {
		return code
	}

	received := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, s)
		close(received)
	}()
	select {
	case <-received:
	case <-time.After(receiptTimeout):
	}
	return code
}

// stream is TLS over the standard input and output of an agent.
type stream struct {
	*tls.Conn
	in io.Reader // the encrypted input
}

// accept returns the agent's end of a stream, whose key exists only in this process.
func accept(in io.Reader, out io.Writer) (stream, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return stream{}, err
	}
	template := &x509.Certificate{}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return stream{}, err
	}

	conn := tls.Server(pipes{in, out}, &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		MinVersion:   tls.VersionTLS13, SessionTicketsDisabled: true,
	})
	return stream{conn, in}, conn.Handshake()
}

// open returns the workstation's end of a stream. The first Read or Write makes the handshake.
func open(in io.Reader, out io.Writer) stream {
	// The certificate proves nothing new: ssh has authenticated the host, and sudo runs as root there.
	return stream{tls.Client(pipes{in, out}, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}), in}
}

// Read returns io.EOF only after the other side has called CloseWrite.
func (s stream) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if err == nil || err == io.EOF || errors.Is(err, errCutStream) || errors.Is(err, io.ErrClosedPipe) {
		return n, err
	}
	return n, fmt.Errorf("%w: %w", errDamagedStream, err)
}

// SyscallConn returns the file of the input, so that an agent can notice its end without reading it.
func (s stream) SyscallConn() (syscall.RawConn, error) {
	if f, is := s.in.(syscall.Conn); is {
		return f.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// pipes is the net.Conn that crypto/tls needs. It has no addresses and no deadlines.
type pipes struct {
	in io.Reader
	io.Writer
}

func (p pipes) Read(b []byte) (int, error) {
	n, err := p.in.Read(b)
	if err == io.EOF {
		return n, errCutStream
	}
	return n, err
}

func (pipes) Close() error                     { return nil }
func (pipes) LocalAddr() net.Addr              { return nil }
func (pipes) RemoteAddr() net.Addr             { return nil }
func (pipes) SetDeadline(time.Time) error      { return nil }
func (pipes) SetReadDeadline(time.Time) error  { return nil }
func (pipes) SetWriteDeadline(time.Time) error { return nil }
