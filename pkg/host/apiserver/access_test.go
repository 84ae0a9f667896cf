package apiserver

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestCheck checks that any file with credentials is enough, and that the error names the first file if there
// is none.
func TestCheck(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := Access{"https://198.51.100.11:6443", []string{dir + "/admin.conf", dir + "/super-admin.conf"}}
	if err := a.Check(); !errors.Is(err, ErrCredentials) || !strings.Contains(err.Error(), "/admin.conf") {
		t.Errorf("got %v", err)
	}
	config := `{apiVersion: v1, kind: Config, current-context: x, contexts: [{name: x, context: {cluster: x, user: x}}],
clusters: [{name: x, cluster: {server: "https://198.51.100.1:6443"}}], users: [{name: x, user: {token: secret}}]}`
	kit.Must(t, os.WriteFile(dir+"/super-admin.conf", []byte(config), 0o600))
	if err := a.Check(); err != nil {
		t.Error(err)
	}
}

// TestAskReady lets the API server start again at each request of a step. It then refuses the next requests.
func TestAskReady(t *testing.T) {
	t.Parallel()
	for restart := range int64(4) {
		var requests atomic.Int64
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if n := requests.Add(1); n > restart && n <= restart+2 {
				w.WriteHeader(http.StatusForbidden)
			}
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"kind": "NodeList", "apiVersion": "v1"}`)
		}))
		defer server.Close()
		err := accessTo(t, server).AskReady(t.Context(), func(c *Client, ctx context.Context) error {
			_, first := c.Nodes(ctx)
			if first != nil {
				return first
			}
			_, second := c.Nodes(ctx)
			return second
		})
		if err != nil {
			t.Errorf("restart after %d requests: %v", restart, err)
		}
	}
}

// An API server that is ready can leave a request unanswered. If it always does, AskReady ends.
func TestAskReadyUnanswered(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(http.ResponseWriter){
		"timeout": func(w http.ResponseWriter) { w.WriteHeader(http.StatusGatewayTimeout) },
		"cut off": func(w http.ResponseWriter) { w.Header().Set("Content-Length", "100") },
	} {
		for _, failures := range []int64{attempts - 1, attempts} {
			var calls atomic.Int64
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/readyz" && calls.Load() <= failures {
					fail(w)
					return
				}
				w.Header().Set("Content-Type", "application/json")
				_, _ = io.WriteString(w, `{"kind": "NodeList", "apiVersion": "v1"}`)
			}))
			defer server.Close()
			err := accessTo(t, server).AskReady(t.Context(), func(c *Client, ctx context.Context) error {
				calls.Add(1)
				_, err := c.Nodes(ctx)
				return err
			})
			if (err == nil) != (failures < attempts) {
				t.Errorf("%s, %d times: %v", name, failures, err)
			}
		}
	}
}

// A refusal by an API server that is ready is final.
func TestAskReadyRefused(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	err := accessTo(t, server).AskReady(t.Context(), func(c *Client, ctx context.Context) error {
		_, err := c.Nodes(ctx)
		return err
	})
	if !errors.Is(err, ErrForbidden) {
		t.Errorf("got %v", err)
	}
}

func accessTo(t *testing.T, server *httptest.Server) Access {
	t.Helper()
	path := t.TempDir() + "/admin.conf"
	config := `{apiVersion: v1, kind: Config, current-context: x, contexts: [{name: x, context: {cluster: x, user: x}}],
clusters: [{name: x, cluster: {server: "` + server.URL + `", insecure-skip-tls-verify: true}}], users: [{name: x, user: {token: secret}}]}`
	kit.Must(t, os.WriteFile(path, []byte(config), 0o600))
	return Access{server.URL, []string{path}}
}
