package node

import (
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Another etcd, such as the service of a distribution's package, can take the port while the member is down. Its answers and
// its data must not be taken for those of the member.

// isOtherEtcd reports whether a running etcd is known not to be the node's member. The member may still run with the flags
// of an earlier manifest, so either its data directory or its identity is enough.
func (l *inspector) isOtherEtcd(running *Etcd) bool {
	own := &l.facts.Etcd
	if !own.flagsKnown() {
		servers, _ := l.facts.Manifests.EtcdServers() // empty without an API server
		return slices.ContainsFunc(servers, isTLS) && !slices.ContainsFunc(running.ListenClientURLs, isTLS)
	}

	dirsKnown := own.StorageErr == nil && running.StorageErr == nil
	if dirsKnown && l.withoutLinks(own.Storage.Data.HostPath()) == l.withoutLinks(running.Storage.Data.HostPath()) {
		return false
	}
	return own.Name != running.Name || !schema.SharesURL(own.PeerURLs, running.PeerURLs)
}

func isTLS(raw string) bool { return strings.HasPrefix(raw, "https:") }

// portHolder describes another etcd if it listens at an address of the member. Otherwise it returns "".
func (l *inspector) portHolder(p *service.Process, other *Etcd) string {
	own := &l.facts.Etcd
	address := sharedAddress(slices.Concat(own.ListenClientURLs, own.ListenPeerURLs), slices.Concat(other.ListenClientURLs, other.ListenPeerURLs))
	if address == "" {
		return ""
	}

	text := fmt.Sprintf("process %d", p.PID)
	if p.Unit != "" {
		text += " of " + p.Unit
	}
	if other.StorageErr == nil {
		text += ", with its data in " + other.Storage.Data.HostPath()
	}
	return fmt.Sprintf("%s is used by another etcd (%s)", address, text)
}

// sharedAddress returns the first address in ours at which a process cannot listen while another one listens at theirs, or "".
func sharedAddress(ours, theirs []string) string {
	for _, raw := range ours {
		a, err := url.Parse(raw)
		if err != nil {
			continue
		}

		collides := func(raw string) bool {
			b, err := url.Parse(raw)
			return err == nil && a.Port() == b.Port() && sameHost(a.Hostname(), b.Hostname())
		}
		if slices.ContainsFunc(theirs, collides) {
			return a.Host
		}
	}
	return ""
}

// sameHost reports whether two hosts in listening addresses overlap.
func sameHost(a, b string) bool {
	x, errX := netip.ParseAddr(strings.Replace(a, "localhost", "127.0.0.1", 1))
	y, errY := netip.ParseAddr(strings.Replace(b, "localhost", "127.0.0.1", 1))
	if errX != nil || errY != nil {
		return a == b
	}
	return x == y || x.IsUnspecified() || y.IsUnspecified()
}

// noticeHiddenHolder discards the answer of another etcd whose process was not found, as behind a port that Docker forwards.
// The member's data is not in use then, and belongs to another member than the one that has answered.
func (l *inspector) noticeHiddenHolder() {
	f := l.facts
	seesProcesses := f.Root && l.node.Path("/") == "/"
	if !seesProcesses || f.running != nil || f.Live.Err != nil || f.usesOtherHosts() {
		return
	}

	d := &f.Data
	stopped := !d.Assumed && !d.Running && d.SourceErr == nil && d.Source.MemberID != 0
	if stopped && d.Source.MemberID != f.Live.Status.MemberID {
		f.PortHolder = fmt.Sprintf("%s is used by another etcd (member %x)", f.Live.Endpoint, f.Live.Status.MemberID)
		f.Live = Live{Err: f.errPortTaken()}
	}
}

// errPortTaken returns the error of a client for the member while another etcd has its port.
func (f *Facts) errPortTaken() error {
	err := reason.With(fmt.Errorf("etcd is down, and %s", f.PortHolder), reason.NoAnswer)
	return hint.New(err, "stop that etcd, or move it to another port")
}
