package noderebuild

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/test/support/certtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestCheckGone checks that a rebuild is refused if a member or API server of the old cluster answers, or if the user
// does not assert that all of its machines are destroyed (I6).
func TestCheckGone(t *testing.T) {
	t.Parallel()
	now := time.Now()
	old, other := certtest.New(t, now.Add(-time.Hour), now.Add(time.Hour)), certtest.New(t, now.Add(-time.Hour), now.Add(time.Hour))
	serve := func(a *certtest.Authority) string {
		cert, key := a.Issue(t, now.Add(-time.Hour), now.Add(time.Hour), "127.0.0.1")
		pair, err := tls.X509KeyPair(cert, key)
		kit.Must(t, err)
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		s.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
		s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12} // as the strictest etcd
		s.StartTLS()
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err, silent.Close())
	closed := silent.Addr().String()
	oldMember, otherCluster := serve(old), serve(other)
	for name, tc := range map[string]struct {
		endpoint  string
		members   []string // their addresses
		destroyed []string
		want      string // in the error; "": no error
	}{
		"all are destroyed":                 {closed, []string{closed, closed, closed}, []string{"m1", "m2", "m3"}, ""},
		"one may run by itself":             {closed, []string{closed, closed, closed}, []string{"m1", "m2"}, "m3 may still run"},
		"two may run":                       {closed, []string{closed, closed, closed}, []string{"m1"}, "m2, m3 may still run"},
		"the only one may run":              {closed, []string{closed}, nil, "m1 may still run"},
		"one answers despite the assertion": {closed, []string{closed, oldMember, closed}, []string{"m1", "m2", "m3"}, `"m2" answers`},
		"another cluster has its address":   {closed, []string{otherCluster}, []string{"m1"}, ""},
		"an API server answers":             {otherCluster, []string{closed}, []string{"m1"}, "an API server answers"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, tc.endpoint)
			write(t, w.host.PKI("etcd/ca.crt"), string(old.PEM))
			kit.Must(t, w.plan.configure(t.Context(), w.host, Request{Snapshot: w.snapshot}))
			var old []contents.Machine
			for i, address := range tc.members {
				old = append(old, contents.Machine{Names: []string{"m" + string(rune('1'+i))}, Peers: []string{address}})
			}
			err := w.plan.checkGone(t.Context(), w.host, old, tc.destroyed)
			if tc.want == "" {
				kit.Must(t, err)
			} else if !errors.Is(err, ErrAlive) || !strings.Contains(err.Error(), tc.want) || hint.Of(err) == "" {
				t.Errorf("got %v", err)
			}
		})
	}
}
