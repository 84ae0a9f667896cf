package s3

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
)

// errPage is returned if a web server, such as a proxy with a login page, answers instead of a store.
var errPage = errors.New("a web page answers instead of the object storage")

// storeOnly returns an error for web pages. minio-go would treat a page as an empty list, or as the response for
// a missing object.
//
// It reads each response completely, except for objects. So if the connection breaks off, minio-go repeats the
// request, which it does not do for errors while it decodes a response.
type storeOnly struct{ http.RoundTripper }

func (s storeOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := s.RoundTripper.RoundTrip(r)
	switch {
	case err != nil:
		return nil, err
	case isPage(response):
		response.Body.Close()
		return nil, errPage
	case isObject(r, response):
		return response, nil
	}

	body, err := bounded.Read(response.Body, bounded.Answer)
	response.Body.Close()
	if errors.Is(err, bounded.ErrTooLarge) { // minio-go would repeat the request after an error of RoundTrip
		response.Body = failedBody{fmt.Errorf("read the answer of %s: %w", r.URL.Host, err)}
		return response, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the response of the object storage broke off: %w", err)
	}

	if text, wanted := r.Context().Value(bodyKey{}).(*[]byte); wanted {
		*text = body
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// failedBody is the body of a response that was refused.
type failedBody struct{ err error }

func (b failedBody) Read([]byte) (int, error) { return 0, b.err }
func (failedBody) Close() error               { return nil }

type bodyKey struct{}

// withBody returns a context whose requests store the body of their response in text. It is for responses of which
// minio-go decodes only a part.
func withBody(ctx context.Context, text *[]byte) context.Context {
	return context.WithValue(ctx, bodyKey{}, text)
}

func isObject(r *http.Request, response *http.Response) bool {
	asked := r.Method == http.MethodGet && (r.URL.RawQuery == "" || r.URL.Query().Has("versionId"))
	return asked && response.StatusCode < http.StatusMultipleChoices
}

func isPage(response *http.Response) bool {
	usualStatus := response.StatusCode < http.StatusBadRequest || response.StatusCode == http.StatusNotFound
	return strings.HasPrefix(response.Header.Get("Content-Type"), "text/html") && response.Header.Get("X-Amz-Request-Id") == "" && usualStatus
}
