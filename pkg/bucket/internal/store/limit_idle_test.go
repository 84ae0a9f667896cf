package store

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// stalling is a store that reads the request slowly, sends a part of the response, and then nothing else.
type stalling struct{}

func (stalling) RoundTrip(r *http.Request) (*http.Response, error) {
	for b := make([]byte, 1); ; time.Sleep(50 * time.Second) {
		if _, err := r.Body.Read(b); err == io.EOF { //nolint:errorlint // as the transport compares it
			break
		} else if err != nil {
			return nil, err
		}
	}
	body, sending := io.Pipe()
	go func() {
		_, _ = io.WriteString(sending, "<List>")
		<-r.Context().Done()
		sending.CloseWithError(r.Context().Err())
	}()
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

// TestIdleLimit sends a request for longer than the time limit, and waits for longer than that before it reads the
// response. Only the store's silence ends the request, after the time limit. The test has a clock of its own.
func TestIdleLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit = time.Minute
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://127.0.0.1/", io.NopCloser(strings.NewReader("a request")))
		if err != nil {
			t.Fatal(err)
		}
		response, err := IdleLimit{stalling{}, limit}.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		time.Sleep(2 * limit)
		begun := time.Now()
		text, err := io.ReadAll(response.Body)
		if took := time.Since(begun); string(text) != "<List>" || err == nil || !strings.Contains(err.Error(), "does not answer") || took != limit {
			t.Errorf("read %q in %s, %v", text, took, err)
		}
	})
}
