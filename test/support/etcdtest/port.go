package etcdtest

import (
	"fmt"
	"math/rand/v2"
	"net"
)

// All ports are below the range that the kernel uses for outgoing connections (from 32768), so that no connection takes a
// port before etcd binds it.
const (
	firstPort = 20000
	endPort   = 32000
)

// Port reserves a TCP port on loopback until the end of the test, also while no server uses it.
//
// Test processes reserve a port by binding the UDP port with the same number. Like the TCP port, it belongs to
// the network namespace. It needs no file, and disappears with its process. Ports of other programs are found by binding
// each port once.
func Port(t T) int {
	t.Helper()
	const size = endPort - firstPort
	start := rand.IntN(size)
	for i := range size {
		port := firstPort + (start+i)%size
		claim, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			continue
		}
		if !bindable(port) {
			_ = claim.Close()
			continue
		}
		t.Cleanup(func() { _ = claim.Close() })
		return port
	}
	t.Fatalf("no free port between %d and %d on loopback", firstPort, endPort)
	return 0
}

func bindable(port int) bool {
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		return false
	}
	return l.Close() == nil
}
