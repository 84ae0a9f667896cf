package apiserver_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// service is a fake API server with the endpoints of the kubernetes Service, which can change.
type service struct {
	slices atomic.Pointer[[]discoveryv1.EndpointSlice]
}

func (s *service) set(slices ...discoveryv1.EndpointSlice) { s.slices.Store(&slices) }

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices" || r.URL.Query().Get("labelSelector") != "kubernetes.io/service-name=kubernetes" {
		refuse(w, 403, metav1.StatusReasonForbidden)
		return
	}
	answer(w, 200, discoveryv1.EndpointSliceList{TypeMeta: metav1.TypeMeta{Kind: "EndpointSliceList", APIVersion: "discovery.k8s.io/v1"}, Items: *s.slices.Load()})
}

// sliceOf returns a slice for each address, because each address has its own port.
func sliceOf(addresses ...string) []discoveryv1.EndpointSlice {
	var slices []discoveryv1.EndpointSlice
	for _, text := range addresses {
		address := netip.MustParseAddrPort(text)
		port := int32(address.Port())
		slices = append(slices, discoveryv1.EndpointSlice{
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{address.Addr().String()}}},
			Ports:     []discoveryv1.EndpointPort{{Port: &port}},
		})
	}
	return slices
}

func addrPort(s *httptest.Server) string { return s.Listener.Addr().String() }

func TestEndpoints(t *testing.T) {
	t.Parallel()
	port, wrong := int32(6443), int32(70000)
	var s service
	s.set(
		discoveryv1.EndpointSlice{
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.0.0.12"}}, {Addresses: []string{"10.0.0.11", "nonsense"}}},
			Ports:     []discoveryv1.EndpointPort{{Port: &port}, {Port: &wrong}, {}},
		},
		discoveryv1.EndpointSlice{
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.0.0.12", "fd00::11"}}},
			Ports:     []discoveryv1.EndpointPort{{Port: &port}},
		},
	)
	got, err := dial(t, &s).Endpoints(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := []netip.AddrPort{
		netip.MustParseAddrPort("10.0.0.11:6443"), netip.MustParseAddrPort("10.0.0.12:6443"), netip.MustParseAddrPort("[fd00::11]:6443"),
	}
	if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })); diff != "" {
		t.Error(diff)
	}
	if _, err := dial(t, http.NotFoundHandler()).Endpoints(t.Context()); err == nil {
		t.Error("no error although the API does not exist")
	}
}

func TestProbe(t *testing.T) {
	t.Parallel()
	need.Long(t)
	a := newAuthority(t)
	now := time.Now()
	deny := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { refuse(w, 401, metav1.StatusReasonUnauthorized) })
	cert, key := a.Issue(t, now.Add(-2*time.Hour), now.Add(-time.Hour), "192.0.2.1")
	plain := httptest.NewServer(deny)
	t.Cleanup(plain.Close)

	live := map[string]string{
		"ours":                           addrPort(a.start(t, deny)),
		"expired, and with another name": addrPort(serve(t, cert, key, deny)),
	}
	dead := map[string]string{
		"refused":       closedAddress,
		"black hole":    blackHole(t),
		"hangs":         silent(t).Addr().String(),
		"other cluster": addrPort(newAuthority(t).start(t, deny)),
		"no TLS":        addrPort(plain),
	}
	probe := func(o apiserver.Options, name, address string) error {
		c := dialTo(t, a.kubeconfig(t, "https://"+closedAddress), o)
		want := netip.MustParseAddrPort(address)
		got := c.Probe(t.Context(), []netip.AddrPort{want})
		if len(got) != 1 || got[0].Address != want {
			t.Fatalf("%s: got %v", name, got)
		}
		return got[0].Err
	}
	for name, address := range live {
		if err := probe(patient(), name, address); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for name, address := range dead {
		if err := probe(quick(), name, address); err == nil {
			t.Errorf("%s: accepted as an API server of the cluster", name)
		}
	}
}

func TestWaitEndpoints(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	var s service
	var api *httptest.Server
	var asked atomic.Int32
	api = a.start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch asked.Add(1) {
		case 1:
			s.set() // no endpoints yet: the wait must not end
		case 2:
			s.set(sliceOf(closedAddress, addrPort(api))...)
		default:
			s.set(sliceOf(addrPort(api))...)
		}
		s.ServeHTTP(w, r)
	}))
	if err := dialTo(t, a.kubeconfig(t, api.URL), patient()).WaitEndpoints(t.Context()); err != nil || asked.Load() != 3 {
		t.Errorf("asked %d times: %v", asked.Load(), err)
	}
}

func TestStaleEndpoints(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	var s service
	ctx, cancel := context.WithCancelCause(t.Context())
	enough := errors.New("enough")
	var asked atomic.Int32
	api := a.start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1) == 2 {
			cancel(enough)
		}
		s.ServeHTTP(w, r)
	}))
	s.set(sliceOf(closedAddress, addrPort(api))...)
	err := dialTo(t, a.kubeconfig(t, api.URL), patient()).WaitEndpoints(ctx)
	check(t, err, apiserver.ErrStale, closedAddress+" (connect: connection refused)")
	if err != nil && (strings.Contains(err.Error(), addrPort(api)) || !errors.Is(err, enough)) {
		t.Errorf("got %v", err)
	}
}

// masters starts an etcd for entries of API servers.
func masters(t *testing.T) *clientv3.Client {
	t.Helper()
	cluster := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	cluster.Start(t)
	return cluster.Client(t)
}

func put(t *testing.T, etcd *clientv3.Client, key string, opts ...clientv3.OpOption) {
	t.Helper()
	if _, err := etcd.Put(t.Context(), key, "x", opts...); err != nil {
		t.Fatal(err)
	}
}

func keys(t *testing.T, etcd *clientv3.Client) []string {
	t.Helper()
	resp, err := etcd.Get(t.Context(), "/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	for _, kv := range resp.Kvs {
		found = append(found, string(kv.Key))
	}
	return found
}

func TestRemoveOrphans(t *testing.T) {
	t.Parallel()
	need.Linux(t) // for the address 127.0.0.2
	a := newAuthority(t)
	var s service
	api := a.start(t, &s)
	s.set(sliceOf(addrPort(api))...)
	own := netip.MustParseAddrPort(addrPort(api))
	hanging, err := net.Listen("tcp", netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), own.Port()).String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { hanging.Close() })

	etcd := masters(t)
	lease, err := etcd.Grant(t.Context(), 3600)
	if err != nil {
		t.Fatal(err)
	}
	const folder = "/registry/masterleases/"
	put(t, etcd, folder+own.Addr().String())                       // its API server answers
	put(t, etcd, folder+"127.0.0.2")                               // its API server hangs
	put(t, etcd, folder+"127.0.0.3")                               // its API server no longer exists
	put(t, etcd, folder+"127.0.0.4", clientv3.WithLease(lease.ID)) // the same, but it will expire
	put(t, etcd, folder+"nonsense")                                // not an address
	put(t, etcd, folder+"::ffff:127.0.0.5%1")                      // not in the form that API servers write
	put(t, etcd, "/registry/masterleases-not/127.0.0.3")           // of another program
	put(t, etcd, "/other/masterleases/127.0.0.3")                  // of another cluster
	before := keys(t, etcd)

	o := patient()
	o.DialTimeout = 2 * time.Second // one server hangs
	c := dialTo(t, a.kubeconfig(t, api.URL), o)
	removed, err := c.RemoveOrphans(t.Context(), etcd, "/registry")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"127.0.0.3"}, texts(removed)); diff != "" {
		t.Error(diff)
	}
	want := slices.DeleteFunc(before, func(key string) bool { return key == folder+"127.0.0.3" })
	if diff := cmp.Diff(want, keys(t, etcd)); diff != "" {
		t.Error(diff)
	}
	if removed, err := c.RemoveOrphans(t.Context(), etcd, "registry/"); err != nil || len(removed) != 0 {
		t.Errorf("again: %v, %v", removed, err)
	}
}

func texts(ips []netip.Addr) []string {
	var found []string
	for _, ip := range ips {
		found = append(found, ip.String())
	}
	return found
}

// lost is an etcd that has lost all its leases. It calls meanwhile before each transaction.
type lost struct {
	*clientv3.Client
	meanwhile func()
}

func (l lost) TimeToLive(ctx context.Context, id clientv3.LeaseID, opts ...clientv3.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error) {
	return l.Client.TimeToLive(ctx, id+1, opts...)
}

func (l lost) Txn(ctx context.Context) clientv3.Txn {
	l.meanwhile()
	return l.Client.Txn(ctx)
}

func TestRemoveOrphansWithLostLease(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	var s service
	api := a.start(t, &s)
	s.set()
	c := dialTo(t, a.kubeconfig(t, api.URL), patient())

	etcd := masters(t)
	lease, err := etcd.Grant(t.Context(), 3600)
	if err != nil {
		t.Fatal(err)
	}
	const key = "/registry/masterleases/127.0.0.3"
	put(t, etcd, key, clientv3.WithLease(lease.ID))
	removed, err := c.RemoveOrphans(t.Context(), lost{etcd, func() { put(t, etcd, key) }}, "/registry")
	if err != nil || len(removed) != 0 || len(keys(t, etcd)) != 1 {
		t.Errorf("removed although it was renewed in the meantime: %v, %v, %v", removed, err, keys(t, etcd))
	}
	removed, err = c.RemoveOrphans(t.Context(), lost{etcd, func() {}}, "/registry")
	if err != nil || len(removed) != 1 || len(keys(t, etcd)) != 0 {
		t.Errorf("not removed: %v, %v, %v", removed, err, keys(t, etcd))
	}
}

func TestRemoveOrphansFails(t *testing.T) {
	t.Parallel()
	etcd := masters(t)
	put(t, etcd, "/registry/masterleases/127.0.0.3")
	// If the endpoints cannot be read, no entry may be removed.
	if removed, err := dial(t, &store{}).RemoveOrphans(t.Context(), etcd, "/registry"); err == nil || len(removed) != 0 {
		t.Errorf("got %v, %v", removed, err)
	}
	if got := keys(t, etcd); len(got) != 1 {
		t.Errorf("the keys are %v", got)
	}
}
