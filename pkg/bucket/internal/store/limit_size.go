package store

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
)

// SizeLimit limits the body of every response. It is for services that send no objects, such as those for a login.
type SizeLimit struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (l SizeLimit) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := l.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	response.Body = SmallBody(r, response.Body)
	return response, nil
}

// SmallBody returns the body of the response to r with the limit bounded.Answer.
func SmallBody(r *http.Request, body io.ReadCloser) io.ReadCloser {
	return smallBody{Closer: body, limited: bounded.Reader(body, bounded.Answer), host: r.URL.Host}
}

type smallBody struct {
	io.Closer
	limited io.Reader
	host    string
}

func (b smallBody) Read(p []byte) (int, error) {
	n, err := b.limited.Read(p)
	if errors.Is(err, bounded.ErrTooLarge) {
		return n, finalError{fmt.Errorf("read the answer of %s: %w", b.host, err)}
	}
	return n, err
}

// finalError is an error that another attempt would repeat.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// NonRetriable stops the retries of Azure's module.
func (finalError) NonRetriable() {}

// RetryableError stops the retries of AWS's module.
func (finalError) RetryableError() bool { return false }
