package etcdclient

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// route connects to servers in the same way as gRPC: through the proxy that the environment variables set
// for the address.
type route struct{ proxy *url.URL } // nil: directly

// routeTo returns the route to an address.
func (c Config) routeTo(address string) route {
	if c.Found {
		return route{}
	}
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}}) // Go ignores invalid proxies
	return route{proxy}
}

// errProxy is returned if a proxy does not connect to the address.
var errProxy = errors.New("no connection through the proxy")

// dial connects to an address.
func (r route) dial(ctx context.Context, address string) (net.Conn, error) {
	if r.proxy == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	port := cmp.Or(r.proxy.Port(), map[string]string{"https": "443"}[r.proxy.Scheme], "80")
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(r.proxy.Hostname(), port))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errProxy, err)
	}
	if err := r.connect(ctx, conn, address); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%w: %w", errProxy, err)
	}
	return conn, nil
}

// connect asks the proxy for a connection to an address.
func (r route) connect(ctx context.Context, conn net.Conn, address string) error {
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()

	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}, Header: http.Header{}}
	if user := r.proxy.User; user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(conn); err != nil {
		return err
	}

	// The other end sends nothing before it receives something, so that the reader takes no bytes of the
	// connection.
	answer, err := http.ReadResponse(bufio.NewReader(conn), request)
	switch {
	case ctx.Err() != nil:
		return errors.New("it does not answer")
	case err != nil:
		return err
	case answer.StatusCode != http.StatusOK:
		return fmt.Errorf("it answers %s", answer.Status)
	}
	return nil
}

// dialTLS connects to an address and does a TLS handshake.
func (r route) dialTLS(ctx context.Context, address string, cfg *tls.Config) (net.Conn, error) {
	conn, err := r.dial(ctx, address)
	if err != nil {
		return nil, err
	}

	if cfg.ServerName == "" {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(address)
	}

	secure := tls.Client(conn, cfg)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

// preface is what a client of gRPC sends first: that it speaks HTTP/2, and empty settings.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// reaction is what a server does when it receives the preface without TLS.
type reaction int

const (
	silence       reaction = iota // as a process that was stopped
	closing                       // as a server with TLS, or a load balancer without servers
	otherProtocol                 // as an HTTP/1 server
	settings                      // as an etcd without TLS
)

// greet sends the preface to a server.
func (r route) greet(ctx context.Context, address string, within time.Duration) reaction {
	conn, err := r.dial(ctx, address)
	if err != nil {
		return closing
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(within))
	var frame [4]byte // the length of the first frame, and its type
	if _, err = conn.Write([]byte(preface)); err == nil {
		_, err = io.ReadFull(conn, frame[:])
	}

	var late net.Error
	switch {
	case errors.As(err, &late) && late.Timeout():
		return silence
	case err != nil:
		return closing
	case frame[0] != 0 || frame[3] != 4:
		return otherProtocol
	}
	return settings
}

// noConnection adds the next step to an error of dial.
func (r route) noConnection(address string, err error) error {
	host, _, _ := net.SplitHostPort(address)
	why := strings.TrimPrefix(err.Error(), errProxy.Error()+": ")
	return hint.New(fmt.Errorf("%w: the proxy %s does not reach it: %w", ErrUnreachable, r.proxy.Redacted(), reason.Relayed(errors.New(why))),
		"correct HTTPS_PROXY or, if etcd can be reached without a proxy: export NO_PROXY=$NO_PROXY,$no_proxy,%s", notation.ShellWord(host))
}
