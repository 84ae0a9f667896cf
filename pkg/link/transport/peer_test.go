package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Each side admits only the key of the transfer, and the listener ends with its one connection (I10).
func TestKeys(t *testing.T) {
	t.Parallel()
	const host, text = "127.0.0.1", "snapshot"
	right, err := NewPeerKey()
	kit.Must(t, err)
	wrong, err := NewPeerKey()
	kit.Must(t, err)
	invited := make(chan Invitation)
	go func() {
		defer close(invited)
		conn, err := AcceptPeer(t.Context(), host, right.Fingerprint(), func(i Invitation) error { invited <- i; return nil })
		if err == nil {
			_, _ = io.WriteString(conn, text)
			conn.Close()
		}
	}()
	i := <-invited
	address := net.JoinHostPort(host, fmt.Sprint(i.Port))
	read := func(conn io.ReadCloser, err error) string {
		if err != nil {
			return ""
		}
		defer conn.Close()
		got, _ := io.ReadAll(conn)
		return string(got)
	}
	idle, err := net.Dial("tcp", address)
	kit.Must(t, err)
	defer idle.Close()
	anonymous := right.config(i.Fingerprint)
	anonymous.Certificates = nil
	for _, tc := range []struct{ name, got, want string }{
		{"no key", read(tls.Dial("tcp", address, anonymous)), ""},
		{"another key", read(wrong.Dial(t.Context(), host, i)), ""},
		{"another listener", read(right.Dial(t.Context(), host, Invitation{i.Port, wrong.Fingerprint()})), ""},
		{"both keys", read(right.Dial(t.Context(), host, i)), text},
		{"a second time", read(right.Dial(t.Context(), host, i)), ""},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: got %q", tc.name, tc.got)
		}
	}
}

// unused is a listener to which no client connects.
type unused struct {
	net.Listener
	closed <-chan struct{}
}

func (u unused) Accept() (net.Conn, error) {
	<-u.closed
	return nil, net.ErrClosed
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if _, err := admit(t.Context(), unused{closed: t.Context().Done()}, nil); !errors.Is(err, errExpired) || time.Since(began) != lifetime {
			t.Errorf("%v after %s", err, time.Since(began))
		}
	})
}
