package identity

import (
	"net"
	"testing"
	"time"
)

// TestIsOwn checks that another host in the same subnet does not count as this machine.
func TestIsOwn(t *testing.T) {
	t.Parallel()
	own := []net.Addr{&net.IPNet{IP: net.ParseIP("10.0.0.1"), Mask: net.CIDRMask(24, 32)}}
	for host, want := range map[string]bool{"10.0.0.1": true, "10.0.0.2": false, "127.0.0.2": true, "::1": true, "name": false} {
		if got := isOwn(own, net.JoinHostPort(host, "2380")); got != want {
			t.Errorf("%s: %t", host, got)
		}
	}
}

// TestRunning checks that each peer URL of a member counts, except that of a Unix socket.
func TestRunning(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	address, probe := listener.Addr().String(), Probe{Timeout: time.Minute}

	silent := []string{"unix://" + address, "http://127.0.0.1:1"}
	if got := probe.Running(t.Context(), Addresses(silent)); got != "" {
		t.Errorf("a member answers at %s", got)
	}
	if got := probe.Running(t.Context(), Addresses(append(silent, "https://"+address))); got != address {
		t.Errorf("got %q, want %s", got, address)
	}
}
