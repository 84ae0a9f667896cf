package etcdclient

import (
	"net"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// TestIsOwn checks that another host in the same subnet does not count as this machine.
func TestIsOwn(t *testing.T) {
	t.Parallel()
	p := prober{own: []net.Addr{&net.IPNet{IP: net.ParseIP("10.0.0.1"), Mask: net.CIDRMask(24, 32)}}}
	for address, want := range map[string]bool{"10.0.0.1": true, "10.0.0.2": false, "127.0.0.2": true, "::1": true} {
		if got := p.isOwn(net.IPAddr{IP: net.ParseIP(address)}); got != want {
			t.Errorf("%s: %t", address, got)
		}
	}
}

// TestProbePeers checks that each peer URL of a member counts, and that nothing is probed without a local member.
func TestProbePeers(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	socket := "unix://" + listener.Addr().String()

	members := []schema.Member{{PeerURLs: []string{socket}}, {PeerURLs: []string{socket, "https://" + listener.Addr().String()}}}
	peers, err := ProbePeers(t.Context(), members, time.Minute)
	if err != nil || len(peers) != 2 || peers[0].Local || peers[0].Listens || !peers[1].Local || !peers[1].Listens {
		t.Errorf("%+v, %v", peers, err)
	}

	if peers, err := ProbePeers(t.Context(), members[:1], time.Minute); err != nil || peers != nil {
		t.Errorf("without a local member: %+v, %v", peers, err)
	}
}
