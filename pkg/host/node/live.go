package node

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// ErrNoEndpoint is returned if etcd's manifest contains no client URL.
var ErrNoEndpoint = errors.New("no client URL is known")

// defaultEndpoint is an address at which kubeadm's etcd always listens, either at 127.0.0.1 or at ::1.
const defaultEndpoint = "https://localhost:2379"

// EtcdClient returns the configuration of a client for the node's own etcd. It prefers the flags of the
// running process to those in the manifest. Without a manifest, it uses kubeadm's default address, because
// etcd may be running anyway.
//
// If the node has no etcd, because its API server uses those of other hosts, EtcdClient returns their
// configuration.
func (f *Facts) EtcdClient(node kubeadm.Node) (etcdclient.Config, error) {
	if f.member != nil {
		return f.member.Client(), nil
	}
	if f.usesOtherHosts() {
		return f.Manifests.otherHosts(node)
	}
	if f.PortHolder != "" {
		return etcdclient.Config{}, f.errPortTaken()
	}

	endpoint := defaultEndpoint
	files := f.Etcd.Files
	if f.Etcd.Err == nil {
		endpoint = nearest(f.Etcd.ListenClientURLs, f.Etcd.ClientURLs)
	}

	setup := f.Setup
	if setup == nil {
		setup = node.Setup()
	}
	own := node.Path(setup.Etcd.Server.CA)
	if r := f.running; r != nil {
		endpoint = nearest(r.ListenClientURLs, r.ClientURLs)
		if _, err := os.Stat(own); errors.Is(err, os.ErrNotExist) && len(files) == 0 {
			files = r.Files
		}
	}
	if endpoint == "" {
		return etcdclient.Config{}, hint.New(fmt.Errorf("%w: %s contains none", ErrNoEndpoint, f.Etcd.File.Path), "%s", flagsHint)
	}

	cfg := etcdclient.Config{Endpoints: []string{endpoint}, Found: true}
	switch {
	case !strings.HasPrefix(endpoint, "https:"):
	case len(files) > 0:
		client := files[len(files)-1]
		cfg.CAFile = node.Path(client.CA)
		cfg.CertFile = node.Path(client.Cert)
		cfg.KeyFile = node.Path(client.Key)
	default:
		cfg.CAFile = own
		cfg.CertFile, cfg.KeyFile = clientCertificate(node, setup.Etcd)
	}
	return cfg, nil
}

const flagsHint = "check the flags --listen-client-urls and --advertise-client-urls of etcd"

// nearest returns the best URL for a client on this node. It prefers a loopback address, which works
// without a network.
func nearest(listen, advertise []string) string {
	for _, raw := range listen {
		if notation.IsLoopbackURL(raw) {
			return raw
		}
	}
	for _, raw := range advertise {
		if u, err := url.Parse(raw); err == nil && u.Host != "" {
			return raw
		}
	}
	for _, raw := range listen {
		if u, err := url.Parse(raw); err == nil && u.Host != "" {
			return reachable(u)
		}
	}
	return ""
}

// reachable replaces an unspecified address, such as 0.0.0.0, by a loopback address.
func reachable(u *url.URL) string {
	if ip, err := netip.ParseAddr(u.Hostname()); err == nil && ip.IsUnspecified() {
		u.Host = net.JoinHostPort("127.0.0.1", u.Port())
	}
	return u.String()
}

// clientCertificate returns kubeadm's client certificate for health checks, or else another certificate
// that etcd accepts from a client.
func clientCertificate(node kubeadm.Node, etcd nodesetup.Etcd) (cert, key string) {
	all := []nodesetup.Certificate{etcd.HealthCheck, etcd.APIServer, etcd.Peer, etcd.Server}
	all = slices.DeleteFunc(all, func(c nodesetup.Certificate) bool { return c.CA != etcd.APIServer.CA })
	exists := func(file string) bool {
		_, err := os.Stat(node.Path(file))
		return err == nil
	}

	i := slices.IndexFunc(all, func(c nodesetup.Certificate) bool { return exists(c.Cert) && exists(c.Key) })
	chosen := all[max(i, 0)]
	return node.Path(chosen.Cert), node.Path(chosen.Key)
}

func (l *inspector) live(ctx context.Context) (live Live) {
	cfg, err := l.facts.EtcdClient(l.node)
	if err != nil {
		return Live{Err: err}
	}

	live.Endpoint = cfg.Endpoints[0]
	cfg.DialTimeout = l.cfg.Timeout
	cfg.RequestTimeout = l.cfg.Timeout
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()

	client, err := etcdclient.Dial(ctx, cfg)
	if err != nil {
		live.Err = err
		return live
	}
	defer client.Close()

	statuses := client.Members(ctx)
	serving := slices.IndexFunc(statuses, func(s etcdclient.MemberStatus) bool { return s.Err == nil && s.Leader != 0 })
	live.Status = statuses[max(serving, 0)]
	live.Endpoint = live.Status.Endpoint
	live.Err = live.Status.Err

	if live.Err == nil && live.Status.Leader != 0 {
		reading, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.cfg.Timeout)
		defer cancel()
		live.Emptied, live.Anew, err = l.emptied(reading, client, live.Endpoint)
		if reading.Err() != nil { // without an answer, etcd must not be reported as healthy
			live.Err = err
		}
		live.system, live.ReadErr = l.facts.Manifests.system(reading, client, live.Endpoint)
		if live.ReadErr == nil {
			live.QuorumRevision = client.Status(reading, live.Endpoint).Revision
		}

	}
	return live
}

// trustsOtherCA reports whether the TLS handshake with the node's running etcd fails, although the client
// certificate is valid for the CA certificate on the disk. etcd reads its own certificate for each connection,
// but the CA certificate only when it starts.
func (f *Facts) trustsOtherCA() bool {
	alert := new(net.OpError)
	refusedByEtcd := errors.As(f.Live.Err, &alert) && alert.Op == "remote error"
	refusedByClient := errors.As(f.Live.Err, new(x509.UnknownAuthorityError))
	refused := refusedByEtcd || refusedByClient
	invalid := func(c Certificate) bool { return c.Bad != nil && c.Name != "kubelet-client" }
	return refused && f.Data.Running && !slices.ContainsFunc(f.Certificates, invalid)
}
