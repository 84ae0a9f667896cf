package rendezvous_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

var plan = strings.Repeat("0123456789abcdef", 4)

func filesOf(certs *etcdtest.TLS) rendezvous.Files {
	return rendezvous.Files{Cert: certs.Cert("peer"), Key: certs.Key("peer"), CA: certs.CA()}
}

// node publishes a state that tests can change.
type node struct {
	url  string
	stop func() // returns when the address is free

	mu    sync.Mutex
	state rendezvous.State
}

func (n *node) set(change func(*rendezvous.State)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.state)
}

func start(t *testing.T, certs *etcdtest.TLS, address, member string) *node {
	t.Helper()
	l, err := rendezvous.Listen(address, filesOf(certs))
	if err != nil {
		t.Fatal(err)
	}
	n := &node{url: "https://" + l.Address(), state: rendezvous.State{PlanSHA256: plan, Member: member, Phase: "stop"}}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- l.Serve(ctx, func() rendezvous.State {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.state
		})
	}()
	n.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	t.Cleanup(n.stop)
	return n
}

func client(t *testing.T, certs *etcdtest.TLS) *rendezvous.Client {
	t.Helper()
	c, err := rendezvous.NewClient(filesOf(certs))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// startServer starts a server that has the certificates, but is not a node of the restore.
func startServer(t *testing.T, certs *etcdtest.TLS, h http.HandlerFunc) string {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(certs.Cert("peer"), certs.Key("peer"))
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(h)
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL
}

// respond returns a handler that sends a text with the content type of a state.
func respond(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/vnd.etcd-restore.state.v1+json")
		_, _ = io.WriteString(w, text)
	}
}

func withTimeout(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// check checks that an error wraps want, contains a text, and has a hint.
func check(t *testing.T, err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v about %q", err, want, text)
		return
	}
	if hint.Of(err) == "" {
		t.Errorf("%v: without a hint", err)
	}
}
