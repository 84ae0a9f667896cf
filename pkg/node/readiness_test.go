package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// TestAskReady distinguishes an API server that is not ready from one that cannot be asked.
func TestAskReady(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		code  int // 0: the server is closed
		body  string
		known bool
		err   string
	}{
		"ready":       {http.StatusOK, "ok", true, ""},
		"not ready":   {http.StatusInternalServerError, "[+]etcd ok\n[-]informer-sync failed: reason withheld\n", true, "informer-sync"},
		"not serving": {0, "", true, "unreachable"},
		"no access":   {http.StatusUnauthorized, "", false, "credentials"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(tc.code)
				fmt.Fprint(w, tc.body)
			}))
			defer server.Close()
			if tc.code == 0 {
				server.Close()
			}
			n := nodetest.New(t)
			n.Write(t, "/etc/kubernetes/admin.conf", `{apiVersion: v1, kind: Config, current-context: x, contexts: [{name: x, context: {cluster: x, user: x}}],
clusters: [{name: x, cluster: {server: "https://127.0.0.1:1", insecure-skip-tls-verify: true}}], users: [{name: x, user: {token: secret}}]}`)
			got := newInspector(Config{Root: n.Node, Timeout: 2 * time.Second}).askReady(t.Context(), server.URL)
			if got.Known != tc.known || (got.Err == nil) != (tc.err == "") || got.Err != nil && !strings.Contains(got.Err.Error(), tc.err) {
				t.Errorf("%+v", got)
			}
		})
	}
}
