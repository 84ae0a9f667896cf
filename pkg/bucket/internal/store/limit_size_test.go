package store

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws/retry"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
)

// serverError is the error of a response with the status 500, as AWS's module recognizes it.
type serverError struct{ error }

func (e serverError) Unwrap() error { return e.error }

func (serverError) HTTPStatusCode() int { return http.StatusInternalServerError }

func TestLargeAnswerIsNotRetried(t *testing.T) {
	t.Parallel()
	retryer := retry.NewStandard()
	if !retryer.IsErrorRetryable(serverError{io.ErrUnexpectedEOF}) {
		t.Fatal("an ordinary error of a server is not retried")
	}

	answer := bytes.NewReader(make([]byte, bounded.Answer+1))
	body := SmallBody(httptest.NewRequest(http.MethodPost, "/", nil), io.NopCloser(answer))
	_, err := io.Copy(io.Discard, body)
	if !errors.Is(err, bounded.ErrTooLarge) {
		t.Fatalf("got %v, want %v", err, bounded.ErrTooLarge)
	}
	if retryer.IsErrorRetryable(serverError{err}) {
		t.Error("the request is repeated")
	}
}
