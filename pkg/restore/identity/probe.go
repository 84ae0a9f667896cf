package identity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
)

// Probe finds members that still run. It sends them no request.
type Probe struct {
	Timeout time.Duration     // for each lookup of a name, and each connection
	CA      *x509.Certificate // has signed the members' certificates; nil: any server counts as a member
}

// Running returns the first HOST:PORT at which a member answers, or "" if none does. A member that does not answer
// may still run.
func (p Probe) Running(ctx context.Context, addresses []string) string {
	answers := task.Map(addresses, func(address string) bool { return p.answers(ctx, address) })
	if i := slices.Index(answers, true); i >= 0 {
		return addresses[i]
	}
	return ""
}

func (p Probe) answers(ctx context.Context, address string) bool {
	if p.CA != nil {
		server := p.Certificate(ctx, address)
		return server != nil && server.CheckSignatureFrom(p.CA) == nil
	}

	conn, err := (&net.Dialer{Timeout: p.Timeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

var errSeen = errors.New("seen")

// Certificate returns the certificate of a TLS server at HOST:PORT, nil if there is none. A load balancer without
// servers does not send one.
func (p Probe) Certificate(ctx context.Context, address string) (server *x509.Certificate) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	keep := func(s tls.ConnectionState) error { // end the handshake here: next, a member would ask for a client certificate
		server = s.PeerCertificates[0]
		return errSeen
	}
	dialer := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, VerifyConnection: keep}} // nothing is sent to the server
	if conn, err := dialer.DialContext(ctx, "tcp", address); err == nil {
		conn.Close()
	}
	return server
}

// Addresses returns HOST:PORT of each peer URL. It skips the URLs of Unix sockets.
func Addresses(peerURLs []string) (addresses []string) {
	for _, text := range peerURLs {
		if u, err := url.Parse(text); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
			addresses = append(addresses, u.Host)
		}
	}
	return addresses
}

// spellings returns the addresses of the peer URLs, each also with the IP addresses of its host.
func (p Probe) spellings(ctx context.Context, peerURLs []string) []string {
	return slices.Concat(task.Map(Addresses(peerURLs), func(address string) []string {
		limited, cancel := context.WithTimeout(ctx, p.Timeout)
		defer cancel()

		all := []string{address}
		host, port, _ := net.SplitHostPort(address)
		resolved, _ := net.DefaultResolver.LookupIPAddr(limited, host) // an unknown name only equals itself
		for _, ip := range resolved {
			all = append(all, net.JoinHostPort(ip.IP.String(), port))
		}
		return all
	})...)
}

// isOwn reports whether IP:PORT is on this machine, which has the addresses in own.
func isOwn(own []net.Addr, address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}
