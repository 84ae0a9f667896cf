// Package slowlink imitates the link of a laptop.
package slowlink

import (
	"io"
	"net"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Link is the laptop's link. All connections share its rate.
type Link struct {
	RoundTrip time.Duration
	Megabits  float64 // per second
	up, down  direction
	Bytes     atomic.Int64 // in both directions, without the headers of TCP and IP
}

type direction struct {
	mu   sync.Mutex
	free time.Time // when all earlier data will have been sent
}

// reserve returns when data that occupies the direction for a duration will have been sent.
func (d *direction) reserve(duration time.Duration) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if now := time.Now(); d.free.Before(now) {
		d.free = now
	}
	d.free = d.free.Add(duration)
	return d.free
}

// Serve returns a port. Each connection to it leads over the link to the streams of a new server process.
func (l *Link) Serve(t etcdtest.T, server func() *exec.Cmd) int {
	return listen(t, func(conn net.Conn) { l.connect(conn, server()) })
}

// Forward returns a port that leads over the link to an address.
func (l *Link) Forward(t etcdtest.T, address string) int {
	return listen(t, func(conn net.Conn) {
		defer conn.Close() // the client reports all failures
		if server, err := net.Dial("tcp", address); err == nil {
			go l.carry(&l.up, server, conn)
			l.carry(&l.down, conn, server)
		}
	})
}

func listen(t etcdtest.T, handle func(net.Conn)) int {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go handle(conn)
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

func (l *Link) connect(conn net.Conn, server *exec.Cmd) {
	defer conn.Close() // the client reports all failures
	in, inErr := server.StdinPipe()
	out, outErr := server.StdoutPipe()
	if inErr != nil || outErr != nil || server.Start() != nil {
		return
	}
	go l.carry(&l.up, in, conn)
	l.carry(&l.down, conn, out)
	_ = server.Wait()
}

func (l *Link) carry(d *direction, to io.WriteCloser, from io.Reader) {
	defer to.Close()
	type packet struct {
		data    []byte
		arrives time.Time
	}
	packets := make(chan packet, 64)
	go func() {
		defer close(packets)
		for {
			data := make([]byte, 16<<10)
			n, err := from.Read(data)
			if err != nil {
				return
			}
			l.Bytes.Add(int64(n))
			sent := d.reserve(time.Duration(float64(8*n) / l.Megabits * float64(time.Microsecond)))
			packets <- packet{data[:n], sent.Add(l.RoundTrip / 2)}
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.arrives))
		_, _ = to.Write(p.data) // if this side has ended, the other direction ends the connection
	}
}
