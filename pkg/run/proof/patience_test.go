package proof

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// An API server gets time to become ready unless its only etcd refuses connections.
func TestAwaitReady(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		noEtcd bool
		live   error
		want   error
	}{
		"etcd serves":        {false, nil, nil},
		"etcd is slow":       {false, errors.New("no answer"), nil},
		"etcd has no leader": {true, nil, nil},
		"etcd refuses":       {true, errors.New("refused"), apiserver.ErrNotReady},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var f node.Facts
			f.Readiness.NoEtcd, f.Live.Err = tc.noEtcd, tc.live
			if err := awaitReady(t.Context(), slowServer(t, tc.want != nil), &f); !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
}

// slowServer returns a client of an API server that is ready at the second request, and answers the first one late. If
// hangs is set, it never answers.
func slowServer(t *testing.T, hangs bool) *apiserver.Client {
	var asked atomic.Bool
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case hangs:
			<-r.Context().Done()
		case !asked.Swap(true):
			time.Sleep(2 * refusalTime)
			http.Error(w, "[-]etcd failed", http.StatusInternalServerError)
		}
	}))
	t.Cleanup(server.Close)
	n := nodetest.New(t)
	n.Write(t, "/admin.conf", `{apiVersion: v1, kind: Config, current-context: x, contexts: [{name: x, context: {cluster: x, user: x}}],
clusters: [{name: x, cluster: {server: "https://127.0.0.1:1", insecure-skip-tls-verify: true}}], users: [{name: x, user: {token: secret}}]}`)
	client, err := apiserver.Dial(n.Node.Path("/admin.conf"), apiserver.Options{Server: server.URL})
	kit.Must(t, err)
	t.Cleanup(client.Close)
	return client
}
