package etcdclient

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Peer is a member, as seen from this machine.
type Peer struct {
	schema.Member
	Local   bool // one of its peer URLs has an address of this machine
	Listens bool // one of its peer URLs accepts a connection
}

// ProbePeers probes the members if this machine has the address of one of them. Otherwise it connects to none, and
// returns nil. It sends no data. timeout limits each lookup of a name, and each connection.
func ProbePeers(ctx context.Context, members []schema.Member, timeout time.Duration) ([]Peer, error) {
	own, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("list the addresses of this machine: %w", err)
	}
	p := prober{own, timeout}

	peers := task.Map(members, func(m schema.Member) Peer { return Peer{Member: m, Local: p.anyURL(ctx, m, p.isLocal)} })
	if !slices.ContainsFunc(peers, func(peer Peer) bool { return peer.Local }) {
		return nil, ctx.Err()
	}

	peers = task.Map(peers, func(peer Peer) Peer {
		peer.Listens = p.anyURL(ctx, peer.Member, accepts)
		return peer
	})
	return peers, ctx.Err()
}

type prober struct {
	own     []net.Addr // of this machine
	timeout time.Duration
}

// anyURL reports whether check is true for a peer URL of m. It skips the URLs of Unix sockets.
func (p prober) anyURL(ctx context.Context, m schema.Member, check func(context.Context, *url.URL) bool) bool {
	return slices.ContainsFunc(m.PeerURLs, func(text string) bool {
		u, err := url.Parse(text)
		if err != nil || (u.Scheme != "http" && u.Scheme != "https") {
			return false
		}
		limited, cancel := context.WithTimeout(ctx, p.timeout)
		defer cancel()
		return check(limited, u)
	})
}

// isLocal reports whether the host of u resolves to an address of this machine.
func (p prober) isLocal(ctx context.Context, u *url.URL) bool {
	resolved, err := net.DefaultResolver.LookupIPAddr(ctx, u.Hostname())
	return err == nil && slices.ContainsFunc(resolved, p.isOwn)
}

func (p prober) isOwn(a net.IPAddr) bool {
	return a.IP.IsLoopback() || slices.ContainsFunc(p.own, func(own net.Addr) bool {
		network, ok := own.(*net.IPNet)
		return ok && network.IP.Equal(a.IP)
	})
}

// accepts reports whether the address of u accepts a connection.
func accepts(ctx context.Context, u *url.URL) bool {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}
