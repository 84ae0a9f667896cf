package main

import (
	"io"
	"net"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// link is the laptop's link. All connections share its rate.
type link struct {
	roundTrip time.Duration
	megabits  float64 // per second
	up, down  direction
	bytes     atomic.Int64 // in both directions, without the headers of TCP and IP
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

// serve returns a port. Each connection to it leads over the link to the streams of a new server process.
func (l *link) serve(t etcdtest.T, server func() *exec.Cmd) int {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go l.connect(conn, server())
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

func (l *link) connect(conn net.Conn, server *exec.Cmd) {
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

func (l *link) carry(d *direction, to io.WriteCloser, from io.Reader) {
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
			l.bytes.Add(int64(n))
			sent := d.reserve(time.Duration(float64(8*n) / l.megabits * float64(time.Microsecond)))
			packets <- packet{data[:n], sent.Add(l.roundTrip / 2)}
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.arrives))
		_, _ = to.Write(p.data) // if this side has ended, the other direction ends the connection
	}
}
