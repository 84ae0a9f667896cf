package cri_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestDialRefuses(t *testing.T) {
	t.Parallel()
	for _, endpoint := range []string{"", "containerd.sock", "unix:", "unix://run/x.sock", "tcp://127.0.0.1:2375", "npipe:////./pipe/x"} {
		if _, err := cri.Dial(endpoint); !errors.Is(err, cri.ErrEndpoint) {
			t.Errorf("%q: %v", endpoint, err)
		}
	}
}

// If no runtime answers, the error is ErrUnreachable with a hint, and is returned before the context ends.
func TestUnreachable(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	kit.Must(t, os.WriteFile(path("file"), nil, 0o600))

	silent, err := net.Listen("unix", path("silent")) // accepts connections and never responds
	kit.Must(t, err)
	defer silent.Close()

	dead, err := net.Listen("unix", path("dead")) // the socket file stays, but no process listens on it
	kit.Must(t, err)
	dead.(*net.UnixListener).SetUnlinkOnClose(false)
	kit.Must(t, dead.Close())

	web := httptest.NewUnstartedServer(http.NotFoundHandler())
	web.Listener.Close()
	web.Listener, err = net.Listen("unix", path("web"))
	kit.Must(t, err)
	web.Start()
	defer web.Close()

	for _, name := range []string{"missing", "file", "silent", "dead", "web", "with space"} {
		t.Run(name, func(t *testing.T) {
			r := dial(t, path(name))
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			_, err := r.Pods(ctx, cri.Filter{})
			if !errors.Is(err, cri.ErrUnreachable) {
				t.Errorf("got %v", err)
			}
			if hint.Of(err) == "" {
				t.Errorf("no hint: %v", err)
			}
		})
	}
}

// Characters with a special meaning in URLs are allowed in a path.
func TestPathWithSpecialCharacters(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"with space", "per%20cent", "a?b", "a#b", "ü"} {
		path := filepath.Join(t.TempDir(), name)
		r := serveAt(t, &server{}, path)
		if _, _, err := r.Version(t.Context()); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
}
