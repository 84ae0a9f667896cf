// Package heartbeat calls the URL of a monitor outside the cluster, which raises an alarm when the calls stop.
//
// The URL is a secret, because calls to it silence that alarm. So no error of this package contains any part of it.
package heartbeat

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"
	"unicode"
)

const (
	// Period is the minimum time between two calls.
	Period = time.Minute
	// timeout limits a call.
	timeout = 10 * time.Second
)

// ErrURL is returned for a URL that cannot be called.
var ErrURL = errors.New("the heartbeat must be a URL that begins with https:// or http://, and has no spaces")

// Monitor receives heartbeats. Only one goroutine may use it.
type Monitor struct {
	url    string
	called time.Time // when the last call ended; zero before the first
	proven time.Time // end of the archive at that call
}

// New returns the monitor at a URL. It ignores white space around the URL, such as the end of a line in a file.
func New(address string) (*Monitor, error) {
	address = strings.TrimSpace(address)
	u, err := url.Parse(address)
	if err != nil || strings.ContainsFunc(address, unicode.IsSpace) {
		return nil, ErrURL
	}
	isHTTP := u.Scheme == "https" || u.Scheme == "http"
	if !isHTTP || u.Hostname() == "" {
		return nil, ErrURL
	}
	return &Monitor{url: address}, nil
}

// Due reports whether to call the monitor now for an archive that ends at until: the last call was at least a Period ago,
// and the archive has advanced since.
func (m *Monitor) Due(now, until time.Time) bool {
	return now.Sub(m.called) >= Period && !until.Equal(m.proven)
}

// Call sends one GET request for an archive that ends at until. It follows no redirect, because that would send the URL to
// another server.
func (m *Monitor) Call(ctx context.Context, until time.Time) error {
	defer func() { m.called = time.Now() }()
	m.proven = until

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, m.url, nil)
	if err != nil {
		return ErrURL
	}
	request.Close = true // the transport may repeat a request on a connection that it has used before

	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	answer, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("the heartbeat has failed: %s", cause(err))
	}
	_ = answer.Body.Close() // only the status counts
	if answer.StatusCode/100 != 2 {
		return fmt.Errorf("the heartbeat has failed: the server answers %d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
	}
	return nil
}

// cause describes the error of a request without its text, which names the URL or the host.
func cause(err error) string {
	var errno syscall.Errno
	switch {
	case errors.As(err, new(*net.DNSError)):
		return "its host name was not resolved"
	case errors.Is(err, context.DeadlineExceeded):
		return "no answer within " + timeout.String()
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "the server's certificate is not trusted"
	case errors.As(err, &errno):
		return errno.Error()
	}
	return "no valid HTTP answer"
}
