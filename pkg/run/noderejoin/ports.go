package noderejoin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
)

const (
	// portTimeout is how long a port may refuse connections, or be in use. An etcd that keeps crashing has its ports for
	// a moment at each start.
	portTimeout = 4 * time.Second
	// callTimeout is how long to wait for a connection from another member. It tries every 100 ms, but waits up to a
	// few seconds for an answer.
	callTimeout = 10 * time.Second
	// portInterval is the time between two attempts.
	portInterval = 100 * time.Millisecond
)

const openPort = "allow connections to etcd's peer port between all members, in both directions; nothing was changed in the cluster"

// addresses returns the TCP addresses in URLs.
func addresses(urls []string) (all []string) {
	for _, text := range urls {
		if u, err := url.Parse(text); err == nil && strings.HasPrefix(u.Scheme, "http") && u.Port() != "" && !slices.Contains(all, u.Host) {
			all = append(all, u.Host)
		}
	}
	return all
}

// Reach returns ErrNode if this machine cannot connect to any of the peer URLs of a member.
func Reach(ctx context.Context, peerURLs []string) error {
	all := addresses(peerURLs)
	if len(all) == 0 {
		return nil
	}

	var last error
	end := time.Now().Add(portTimeout)
	for time.Now().Before(end) && ctx.Err() == nil {
		for _, address := range all {
			conn, err := (&net.Dialer{Timeout: portTimeout}).DialContext(ctx, "tcp", address)
			if err == nil {
				return conn.Close()
			}
			last = err
		}
		task.Wait(ctx, portInterval)
	}

	if err := ctx.Err(); err != nil {
		return err
	}
	return hint.New(fmt.Errorf("%w: no connection to %s: %w", safety.ErrNode, strings.Join(peerURLs, ","), last), openPort)
}

// checkOutbound returns an error unless this node can connect to the peer port of each member that serves, with
// certificates that both sides accept.
func checkOutbound(ctx context.Context, e *node.Etcd, host kubeadm.Node, peers []safety.Member) error {
	files, _ := rendezvous.PeerFiles(e.File.Manifest, host) // if they are not known, only the ports are checked
	var client *rendezvous.Client
	if files.Cert != "" && files.Key != "" && files.CA != "" {
		var err error
		if client, err = rendezvous.NewClient(files); err != nil {
			return fmt.Errorf("%w: %w", safety.ErrNode, err)
		}
	}

	errs := task.Map(peers, func(other safety.Member) error {
		if err := Reach(ctx, other.PeerURLs); err != nil {
			return err
		}

		if client == nil {
			return nil
		}
		if _, err := client.Ask(ctx, other.PeerURLs[0]); errors.Is(err, rendezvous.ErrUntrusted) {
			return fmt.Errorf("%w: %w", safety.ErrNode, err)
		}
		return nil
	})

	for _, err := range errs {
		if err != nil {
			return err // only the first error, because the other members usually fail for the same reason
		}
	}
	return nil
}

// errEtcdListens is returned if an etcd has a port. Before the run, that is the old etcd.
var errEtcdListens = fmt.Errorf("%w: an etcd is listening at its address", safety.ErrNode)

// checkPorts returns an error unless etcd can listen at its addresses. If the node is in the member list, the other
// members keep connecting to it, so checkPorts also waits for one of them.
func checkPorts(ctx context.Context, e *node.Etcd, isMember bool) error {
	var open []net.Listener
	defer func() {
		for _, l := range open {
			l.Close()
		}
	}()

	peerPorts := addresses(e.ListenPeerURLs)
	called := make(chan struct{}, len(peerPorts))
	for _, address := range addresses(slices.Concat(e.ListenPeerURLs, e.ListenClientURLs)) {
		l, err := listen(ctx, address)
		if err != nil {
			return err
		}
		if !slices.Contains(peerPorts, address) {
			l.Close()
			continue
		}

		open = append(open, l)
		go func() {
			if conn, err := l.Accept(); err == nil {
				conn.Close()
				called <- struct{}{}
			}
		}()
	}

	if !isMember || len(open) == 0 {
		return nil
	}

	select {
	case <-called:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(callTimeout):
		return hint.New(fmt.Errorf("%w: no other member has connected to %s within %s", safety.ErrNode, strings.Join(e.PeerURLs, ","), callTimeout), openPort)
	}
}

// listen listens at an address of etcd, as soon as it is free.
func listen(ctx context.Context, address string) (net.Listener, error) {
	end := time.Now().Add(portTimeout)
	for {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		switch {
		case err == nil:
			return l, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case !errors.Is(err, syscall.EADDRINUSE):
			return nil, hint.New(fmt.Errorf("%w: etcd could not listen: %w", safety.ErrNode, err), "compare --listen-peer-urls and --listen-client-urls of etcd with the addresses of this node: ip address")
		case time.Now().Before(end):
			task.Wait(ctx, portInterval)
		case isEtcdAt(address):
			return nil, hint.New(fmt.Errorf("%w %s", errEtcdListens, address), "stop it; to find it: ss -ltnp")
		default:
			_, port, _ := net.SplitHostPort(address) // it is from a URL
			return nil, hint.New(fmt.Errorf("%w: another program has the port of etcd: %w", safety.ErrNode, err), "stop it; to find it: ss -ltnp 'sport = :%s'", port)
		}
	}
}

// isEtcdAt reports whether an etcd process on this machine is configured to listen at an address. It may hang before it
// has opened its data.
func isEtcdAt(address string) bool {
	return slices.ContainsFunc(service.FindProcesses("etcd", ""), func(p service.Process) bool {
		given := []string{p.Env["ETCD_LISTEN_PEER_URLS"], p.Env["ETCD_LISTEN_CLIENT_URLS"]}
		for _, arg := range p.Args {
			if name, value, _ := strings.Cut(strings.TrimLeft(arg, "-"), "="); name == "listen-peer-urls" || name == "listen-client-urls" {
				given = append(given, value)
			}
		}
		return slices.Contains(addresses(strings.Split(strings.Join(given, ","), ",")), address)
	})
}

// Listen accepts connections at the peer addresses of this node's etcd until ctx ends, so that other nodes can try
// them with [Reach]. It calls ready after its first attempt. If etcd has an address, Listen takes it when etcd ends.
func Listen(ctx context.Context, e *node.Etcd, ready func()) {
	var tried, all sync.WaitGroup
	for _, address := range addresses(e.ListenPeerURLs) {
		tried.Add(1)
		all.Go(func() {
			l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
			tried.Done()
			for err != nil && ctx.Err() == nil {
				task.Wait(ctx, portInterval)
				l, err = new(net.ListenConfig).Listen(ctx, "tcp", address)
			}
			if err != nil {
				return
			}

			context.AfterFunc(ctx, func() { l.Close() })
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				conn.Close()
			}
		})
	}

	tried.Wait()
	ready()
	all.Wait()
}
