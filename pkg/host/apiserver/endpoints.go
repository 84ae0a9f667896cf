package apiserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// Endpoint is an address of the kubernetes Service. Err is nil if an API server of this cluster answers
// there, and otherwise says why not.
type Endpoint struct {
	Address netip.AddrPort
	Err     error
}

// Endpoints returns the addresses of the kubernetes Service, sorted.
func (c *Client) Endpoints(ctx context.Context) ([]netip.AddrPort, error) {
	request, cancel := c.short(ctx)
	defer cancel()
	slicesOf := discoveryv1.LabelServiceName + "=kubernetes"
	list, err := c.kube.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).List(request, metav1.ListOptions{LabelSelector: slicesOf})
	if err != nil {
		return nil, c.explain(ctx, "endpoints of the kubernetes Service", err)
	}

	var found []netip.AddrPort
	for _, slice := range list.Items {
		for _, endpoint := range slice.Endpoints {
			found = append(found, addresses(endpoint.Addresses, slice.Ports)...)
		}
	}

	slices.SortFunc(found, netip.AddrPort.Compare)
	return slices.Compact(found), nil
}

// addresses combines the addresses of an endpoint with the ports of its slice. It ignores invalid addresses
// and ports.
func addresses(ips []string, ports []discoveryv1.EndpointPort) []netip.AddrPort {
	var found []netip.AddrPort
	for _, text := range ips {
		ip, err := netip.ParseAddr(text)
		if err != nil {
			continue
		}
		for _, port := range ports {
			if port.Port != nil && *port.Port > 0 && *port.Port <= 1<<16-1 {
				found = append(found, netip.AddrPortFrom(ip, uint16(*port.Port)))
			}
		}
	}
	return found
}

// Probe connects to all addresses simultaneously. It checks whether API servers of this cluster answer
// there, which have a certificate that the cluster's CA has signed. It sends no request, so that an API
// server counts even if it is not ready yet.
func (c *Client) Probe(ctx context.Context, addresses []netip.AddrPort) []Endpoint {
	return task.Map(addresses, func(address netip.AddrPort) Endpoint {
		return Endpoint{address, c.probe(ctx, address)}
	})
}

// errListens is returned if a server accepts connections, but does not complete a TLS handshake.
var errListens = errors.New("no TLS handshake")

func (c *Client) probe(ctx context.Context, address netip.AddrPort) error {
	ctx, cancel := context.WithTimeout(ctx, c.opts.DialTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address.String())
	if err != nil {
		return err
	}
	defer conn.Close()

	err = tls.Client(conn, &tls.Config{
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: true, // VerifyConnection checks the CA instead; the name in the certificate does not matter here
		VerifyConnection:   c.ofCluster,
	}).HandshakeContext(ctx)
	if unknownCA := (x509.UnknownAuthorityError{}); err == nil || errors.As(err, &unknownCA) {
		return err
	}
	return fmt.Errorf("%w: %w", errListens, err)
}

// ofCluster checks that the cluster's CA has signed the server's certificate. It accepts an expired
// certificate, because the API server exists nevertheless.
func (c *Client) ofCluster(state tls.ConnectionState) error {
	if c.unsafe {
		return nil
	}
	rest := x509.NewCertPool()
	for _, cert := range state.PeerCertificates[1:] {
		rest.AddCert(cert)
	}
	leaf := state.PeerCertificates[0]
	_, err := leaf.Verify(x509.VerifyOptions{Roots: c.roots, Intermediates: rest, CurrentTime: leaf.NotBefore})
	return err
}

// WaitEndpoints waits until an API server of this cluster answers at every address of the kubernetes
// Service. A snapshot brings back the addresses of API servers that no longer exist. Most of them have a
// lease in etcd, which starts again when etcd starts, and API servers remove expired addresses every ten
// seconds. So the wait takes half a minute. Addresses without a lease do not expire: use RemoveOrphans for
// them.
func (c *Client) WaitEndpoints(ctx context.Context) error {
	return poll(ctx, func(ctx context.Context) error {
		addresses, err := c.Endpoints(ctx)
		if err != nil {
			return err
		}
		if len(addresses) == 0 {
			return fmt.Errorf("%w: %s: it has none yet", ErrStale, c.server)
		}
		return stale(c.Probe(ctx, addresses))
	})
}

// stale returns an error with the addresses where no API server answers, or nil.
func stale(endpoints []Endpoint) error {
	var dead []string
	for _, e := range endpoints {
		if e.Err != nil {
			dead = append(dead, fmt.Sprintf("%s (%v)", e.Address, plain(e.Err)))
		}
	}
	if len(dead) == 0 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s", ErrStale, strings.Join(dead, ", ")),
		"start the API servers there, or if they no longer exist, wait: their entries expire 15 s after etcd starts, and are removed within another 10 s")
}

// plain removes the address from an error, because the message already contains it.
func plain(err error) error {
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		return op.Err
	}
	return err
}

// Etcd is the etcd of the API servers, such as a *clientv3.Client.
type Etcd interface {
	clientv3.KV
	clientv3.Lease
}

// maxMasters limits how many entries of API servers are read. Real clusters have far fewer.
const maxMasters = 1000

// RemoveOrphans removes addresses from the kubernetes Service that would never expire, because their entries
// in etcd have no lease. prefix is the --etcd-prefix of the API servers, by default "/registry".
// RemoveOrphans returns the removed addresses.
//
// A running API server renews its entry every ten seconds, and with a lease. Its entry has no lease only for
// the seconds after a restore, until it is renewed. So RemoveOrphans keeps the entries of all API servers
// that answer. It also keeps an entry that is renewed in the meantime, because it only deletes the revision
// that it has read.
func (c *Client) RemoveOrphans(ctx context.Context, etcd Etcd, prefix string) ([]netip.Addr, error) {
	folder := path.Join("/", prefix, "masterleases") + "/"
	request, cancel := c.short(ctx)
	defer cancel()
	entries, err := etcd.Get(request, folder, clientv3.WithPrefix(), clientv3.WithLimit(maxMasters))
	if err != nil {
		return nil, fmt.Errorf("entries of API servers in etcd: %w", err)
	}

	ports, err := c.ports(ctx)
	if err != nil {
		return nil, err
	}

	var removed []netip.Addr
	for _, kv := range entries.Kvs {
		ip, ok := masterOf(string(kv.Key), folder)
		if !ok {
			continue
		}

		gone, err := c.removeOrphan(ctx, etcd, kv, ip, ports)
		if err != nil {
			return removed, fmt.Errorf("entry of the API server %s in etcd: %w", ip, err)
		}
		if gone {
			removed = append(removed, ip)
		}
	}
	return removed, nil
}

// masterOf returns the address in a key. It returns false if an API server would not write the key in this
// form.
func masterOf(key, folder string) (netip.Addr, bool) {
	text := strings.TrimPrefix(key, folder)
	ip, err := netip.ParseAddr(text)
	return ip, err == nil && ip.String() == text && ip.Zone() == "" && !ip.Is4In6()
}

func (c *Client) removeOrphan(ctx context.Context, etcd Etcd, kv *mvccpb.KeyValue, ip netip.Addr, ports []uint16) (bool, error) {
	leased, err := c.hasLease(ctx, etcd, kv)
	if err != nil {
		return false, err
	}
	if leased || c.answers(ctx, ip, ports) {
		return false, nil
	}

	request, cancel := c.short(ctx)
	defer cancel()
	key := string(kv.Key)
	resp, err := etcd.Txn(request).
		If(clientv3.Compare(clientv3.ModRevision(key), "=", kv.ModRevision)).
		Then(clientv3.OpDelete(key)).
		Commit()
	if err != nil {
		return false, err
	}
	return resp.Succeeded, nil
}

// hasLease reports whether an entry will expire. An entry can refer to a lease that does not exist, for
// example after all keys were copied to another etcd.
func (c *Client) hasLease(ctx context.Context, etcd Etcd, kv *mvccpb.KeyValue) (bool, error) {
	if kv.Lease == 0 {
		return false, nil
	}
	request, cancel := c.short(ctx)
	defer cancel()
	left, err := etcd.TimeToLive(request, clientv3.LeaseID(kv.Lease))
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return left.GrantedTTL > 0, nil // 0 if the lease does not exist
}

// ports returns the ports at which API servers of this cluster may listen.
func (c *Client) ports(ctx context.Context) ([]uint16, error) {
	addresses, err := c.Endpoints(ctx)
	if err != nil {
		return nil, err
	}
	found := []uint16{6443}
	for _, address := range addresses {
		found = append(found, address.Port())
	}
	slices.Sort(found)
	return slices.Compact(found), nil
}

// answers reports whether there may be an API server at an address. This includes servers that accept
// connections without showing a certificate, because an API server that hangs does the same.
func (c *Client) answers(ctx context.Context, ip netip.Addr, ports []uint16) bool {
	var addresses []netip.AddrPort
	for _, port := range ports {
		addresses = append(addresses, netip.AddrPortFrom(ip, port))
	}
	return slices.ContainsFunc(c.Probe(ctx, addresses), func(e Endpoint) bool {
		return e.Err == nil || errors.Is(e.Err, errListens)
	})
}
