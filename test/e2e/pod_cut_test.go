//go:build e2e

package e2e

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// unstable is a proxy for an API server. It breaks a connection each time that another number of bytes was
// sent, for a limited number of times.
type unstable struct {
	server string
	every  int64        // number of bytes between two breaks
	left   atomic.Int64 // how many breaks are left
	sent   atomic.Int64 // number of bytes sent to the API server
}

// throughProxy returns the configuration of s with such a proxy.
func (s *scene) throughProxy(t *testing.T, every, times int64) (*rest.Config, *unstable) {
	t.Helper()
	config := rest.CopyConfig(s.config)
	config.ServerName = s.node.Address(t)
	b := &unstable{server: config.ServerName + ":6443", every: every}
	b.left.Store(times)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	config.Host = "https://" + listener.Addr().String()
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go b.relay(client)
		}
	}()
	return config, b
}

func (b *unstable) relay(client net.Conn) {
	defer client.Close()
	conn, err := net.Dial("tcp", b.server)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(client, conn)
		client.Close()
	}()
	defer conn.Close()
	for buffer := make([]byte, 64<<10); ; {
		n, err := client.Read(buffer)
		if err != nil || b.breaks(int64(n)) {
			return
		}
		if _, err := conn.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// breaks reports whether to break the connection instead of sending these n bytes.
func (b *unstable) breaks(n int64) bool {
	now := b.sent.Add(n)
	if now/b.every == (now-n)/b.every {
		return false
	}
	return b.left.Add(-1) >= 0
}

// testCutOff checks that the upload of the program continues after a broken connection.
func (s *scene) testCutOff(t *testing.T) {
	s.node.Must(t, "rm", "-rf", transport.Programs)
	const cutAt = 12 << 20
	config, proxy := s.throughProxy(t, cutAt, 1)
	n, err := s.podNode(t, config, nil)
	kit.Must(t, err)
	kit.Must(t, n.Close())
	if proxy.left.Load() >= 1 {
		t.Error("the connection was not broken")
	}
	build, err := nodeprogram.Open(programs()[plugin])
	kit.Must(t, err)
	stream, err := build.Stream(nodeprogram.Zstd)
	kit.Must(t, err)
	// A second start would repeat all bytes before the cut. Only the buffers on the way are lost.
	if sent := proxy.sent.Load(); sent-int64(len(stream)) > cutAt*5/6 {
		t.Errorf("%d bytes were sent for a compressed program of %d", sent, len(stream))
	}
	s.node.Must(t, "find", transport.Programs, "-name", plugin, "-perm", "0700", "-user", "root")
}

// testCutOffLarge checks that the upload of a snapshot of 2 GiB continues after three broken connections,
// without sending much of it twice.
func (s *scene) testCutOffLarge(t *testing.T) {
	const size, times = 2 << 30, 3
	path := filepath.Join(t.TempDir(), "large.db")
	noise(t, path, size)
	file, err := transport.OpenFile(t.Context(), path)
	kit.Must(t, err)
	config, proxy := s.throughProxy(t, 512<<20, times)
	n, err := s.podNode(t, config, nil)
	kit.Must(t, err)
	defer n.Close()
	uploaded, err := transport.Send(t.Context(), n, file, nil)
	kit.Must(t, err)
	if left := proxy.left.Load(); left > 0 {
		t.Errorf("of %d breaks, %d did not happen", times, left)
	}
	if sent := proxy.sent.Load(); sent > size*5/4 {
		t.Errorf("%d bytes were sent for a file of %d", sent, size)
	}
	if sum, _, _ := strings.Cut(s.node.Must(t, "sha256sum", uploaded), " "); sum != file.SHA256 {
		t.Errorf("the uploaded file has the SHA-256 digest %s, want %s", sum, file.SHA256)
	}
	s.node.Must(t, "rm", uploaded)
}

// noise writes a file that cannot be compressed.
func noise(t *testing.T, path string, size int64) {
	t.Helper()
	f, err := os.Create(path)
	kit.Must(t, err)
	defer f.Close()
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{}), size)
	kit.Must(t, err, f.Close())
}
