package kubetest

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"time"

	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Proxy returns a kubeconfig with which each request takes longer by latency. If pass is not nil, it is called before
// each request that changes the cluster. If it returns false, the request is cut off.
func (c *Cluster) Proxy(t etcdtest.T, latency time.Duration, pass func(*http.Request) bool) (kubeconfig string) {
	t.Helper()
	target, err := url.Parse(c.Config.Host)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = log.New(io.Discard, "", 0)
	forward.Transport, err = rest.TransportFor(c.Config)
	must(t, err)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(latency)
		if pass != nil && r.Method != http.MethodGet && !r.URL.Query().Has("dryRun") && !pass(r) {
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	server.EnableHTTP2, server.Config.ErrorLog = true, forward.ErrorLog
	server.StartTLS()
	t.Cleanup(server.Close)
	return c.writeKubeconfig(t, server.URL)
}
