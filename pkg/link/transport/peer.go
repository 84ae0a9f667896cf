package transport

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"
)

// A listener uses the first free port of this range.
const (
	FirstPeerPort = 2390
	LastPeerPort  = 2399
)

const (
	lifetime    = 30 * time.Second // a listener for another node ends after this time
	dialTimeout = 3 * time.Second  // after it, the port counts as blocked
	idleTimeout = 20 * time.Second // for each read and write
)

var (
	errKey     = errors.New("the other side does not have the key of this transfer")
	errExpired = fmt.Errorf("the other node has not connected within %s", lifetime)
)

// PeerKey identifies one side of a connection.
type PeerKey struct{ cert tls.Certificate }

// NewPeerKey creates a key.
func NewPeerKey() (PeerKey, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return PeerKey{}, err
	}
	template := new(x509.Certificate)
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	return PeerKey{tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: private}}, err
}

// Fingerprint returns the SHA-256 of the key's certificate, in hexadecimal.
func (k PeerKey) Fingerprint() string { return fingerprint(k.cert.Certificate[0]) }

func fingerprint(cert []byte) string { return fmt.Sprintf("%x", sha256.Sum256(cert)) }

// config returns the configuration of a client or a server that admits one fingerprint.
func (k PeerKey) config(other string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{k.cert}, SessionTicketsDisabled: true,
		ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, // there is no CA: VerifyConnection decides
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 || fingerprint(s.PeerCertificates[0].Raw) != other {
				return errKey
			}
			return nil
		},
	}
}

// Invitation describes a listener to the node that it admits.
type Invitation struct {
	Port        int    `json:"port"`
	Fingerprint string `json:"fingerprint"`
}

// AcceptPeer listens until the node with the fingerprint other has connected, for at most lifetime. host is the address under
// which that node knows this one. Accept calls invite once it listens.
func AcceptPeer(ctx context.Context, host, other string, invite func(Invitation) error) (io.WriteCloser, error) {
	key, err := NewPeerKey()
	if err != nil {
		return nil, err
	}
	l, err := listen(host)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	if err := invite(Invitation{l.Addr().(*net.TCPAddr).Port, key.Fingerprint()}); err != nil {
		return nil, err
	}
	return admit(ctx, l, key.config(other))
}

// listen listens on host if that is an IP address of this machine, and otherwise on all addresses. A name may have
// another address here than on the other node.
func listen(host string) (l net.Listener, err error) {
	if net.ParseIP(host) == nil && host != "localhost" {
		host = ""
	}
	for port := FirstPeerPort; port <= LastPeerPort; port++ {
		if l, err = net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port))); !errors.Is(err, syscall.EADDRINUSE) {
			break
		}
	}
	if host != "" && errors.Is(err, syscall.EADDRNOTAVAIL) { // behind NAT
		return listen("")
	}
	return l, err
}

// admit returns the first connection whose handshake succeeds. Other clients do not delay it.
func admit(ctx context.Context, l net.Listener, config *tls.Config) (io.WriteCloser, error) {
	ctx, end := context.WithTimeoutCause(ctx, lifetime, errExpired)
	defer end()

	admitted := make(chan *tls.Conn)
	failed := make(chan error, 1)
	greet := func(conn *tls.Conn) {
		if conn.HandshakeContext(ctx) == nil {
			select {
			case admitted <- conn:
				return
			case <-ctx.Done():
			}
		}
		_ = conn.Close()
	}

	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				failed <- err
				return
			}
			go greet(tls.Server(impatient{conn}, config))
		}
	}()

	select {
	case conn := <-admitted:
		return conn, nil
	case err := <-failed:
		return nil, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Dial connects to the listener on a host. If the listener rejects this key, the first read fails.
func (k PeerKey) Dial(ctx context.Context, host string, i Invitation) (io.ReadCloser, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(host, strconv.Itoa(i.Port)))
	if err != nil {
		return nil, err
	}
	secure := tls.Client(impatient{conn}, k.config(i.Fingerprint))
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS with %s: %w", conn.RemoteAddr(), err)
	}
	return secure, nil
}

// impatient is a connection whose reads and writes fail after idleTimeout.
type impatient struct{ net.Conn }

func (c impatient) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(idleTimeout)) // if the connection is closed, Read reports it
	return c.Conn.Read(p)
}

func (c impatient) Write(p []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(idleTimeout))
	return c.Conn.Write(p)
}
