package large

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/test/bench/slowlink"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// Plugin is the name of the measured program.
const Plugin = "kubectl-etcd_restore"

// Cost is the result of a command, with its cost.
type Cost struct {
	lab.Result
	Requests int64 // from the workstation to the API server
	Bytes    int64 // of all connections of the workstation; the API server does not compress
	Memory   int64 // largest resident set, in bytes
	Lines    int
	Hashes   int // how often etcd has hashed its data, if it has not restarted
}

// meter counts the traffic of the workstation.
type meter struct {
	link     slowlink.Link
	requests atomic.Int64
}

// startMeter leads the workstation's kubeconfig and ssh through the meter.
func (c *Cluster) startMeter(config *rest.Config) {
	need.Program(c.t, "/usr/bin/time")
	c.meter = &meter{link: slowlink.Link{Megabits: 1e6}}
	target, err := url.Parse(config.Host)
	c.must(err)
	tls, err := rest.TLSConfigFor(config)
	c.must(err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.Transport, forward.ErrorLog = &http.Transport{TLSClientConfig: tls, DisableCompression: true, MaxIdleConnsPerHost: 32}, log.New(io.Discard, "", 0)
	forward.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.meter.requests.Add(1)
		r.Header.Del("Accept-Encoding") // these objects are too similar for a realistic compression
		forward.ServeHTTP(w, r)
	}))
	c.t.Cleanup(server.Close)
	address := c.Node.Address(c.t)
	c.must(os.WriteFile(c.Work.Path(".kube/config"), fmt.Appendf(nil,
		"current-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: 'http://127.0.0.1:%d'}}]\n",
		c.meter.link.Forward(c.t, server.Listener.Addr().String())), 0o600))
	c.must(os.WriteFile(c.Work.Path("metered"), fmt.Appendf(nil, "HostName 127.0.0.1\nPort %d\nHostKeyAlias %s\nInclude %s\n",
		c.meter.link.Forward(c.t, address+":22"), address, c.Work.Path("ssh_config")), 0o600))
}

// Measure runs a command of the plugin. SSH and ETCD in the line stand for the flags that reach the node and its etcd.
func (c *Cluster) Measure(line string) Cost {
	args := strings.Fields(c.Expand(line))
	requests, bytes, hashes := c.meter.requests.Load(), c.meter.link.Bytes.Load(), c.hashes()
	r := c.Work.Run(c.t, slices.Concat([]string{"/usr/bin/time", "-q", "-f", "%M", "-o", "memory", Plugin}, args)...)
	text, err := os.ReadFile(c.Work.Path("memory"))
	c.must(err)
	kibibytes, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	c.must(err)
	return Cost{
		Result: r, Requests: c.meter.requests.Load() - requests, Bytes: c.meter.link.Bytes.Load() - bytes,
		Memory: kibibytes << 10, Lines: strings.Count(r.Stdout+r.Stderr, "\n"), Hashes: max(0, c.hashes()-hashes),
	}
}

// Expand replaces SSH and ETCD in a command line.
func (c *Cluster) Expand(line string) string {
	pki := c.Node.Disk("/etc/kubernetes/pki/etcd")
	etcd := fmt.Sprintf("--endpoints https://127.0.0.1:%d --cacert %s/ca.crt --cert %[2]s/healthcheck-client.crt --key %[2]s/healthcheck-client.key",
		c.meter.link.Forward(c.t, c.Node.Address(c.t)+":2379"), pki)
	return strings.NewReplacer("SSH", "--ssh cp1 --ssh-config metered", "ETCD", etcd).Replace(line)
}

var hashCount = regexp.MustCompile(`(?m)^etcd_mvcc_hash_rev_duration_seconds_count (\d+)`)

// hashes returns 0 if etcd does not run.
func (c *Cluster) hashes() (count int) {
	if match := hashCount.FindStringSubmatch(c.Node.Run(c.t, "curl", "-s", "http://127.0.0.1:2381/metrics").Stdout); match != nil {
		count, _ = strconv.Atoi(match[1])
	}
	return count
}
