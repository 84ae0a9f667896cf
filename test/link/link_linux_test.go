//go:build e2e

package link

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// link carries the connections of a workstation to all hosts.
type link struct {
	t        *testing.T
	requests sync.Map // names, by the IDs of their ssh processes

	mu      sync.Mutex
	conns   []*net.TCPConn
	until   time.Time               // end of the outage
	length  time.Duration           // of an outage
	dropsAt func(point string) bool // is asked when a command first passes a point; nil: never
	passed  []string
	drops   int
}

// listen calls serve for each connection to the address that it returns.
func (l *link) listen(serve func(*net.TCPConn)) *net.TCPAddr {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	kit.Must(l.t, err)
	l.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.AcceptTCP(); err == nil; conn, err = listener.AcceptTCP() {
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
	return listener.Addr().(*net.TCPAddr)
}

// serveSSH returns the port of a host.
func (l *link) serveSSH(sshd func() *exec.Cmd) int {
	return l.listen(func(conn *net.TCPConn) {
		socket, err := conn.File()
		if err != nil {
			return
		}
		defer socket.Close()
		if cmd := sshd(); l.admits(conn) {
			cmd.Stdin, cmd.Stdout = socket, socket
			_ = cmd.Run() // the client reports all failures
		}
	}).Port
}

func (l *link) admits(conn *net.TCPConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = append(l.conns, conn)
	return time.Now().After(l.until)
}

// servePoint answers testdata/ssh.
func (l *link) servePoint(conn *net.TCPConn) {
	var process, moment string
	in := bufio.NewReader(conn)
	_, _ = fmt.Fscan(in, &process, &moment) // the process may have been killed
	if line, _ := in.ReadString('\n'); moment == "before" {
		l.requests.Store(process, requestName(line))
	}
	name, sent := l.requests.Load(process)
	fmt.Fprintln(conn, !sent || l.pass(fmt.Sprint(moment, " ", name)))
}

// requestName returns the command of a request with its flags, without any values.
func requestName(line string) string {
	var request struct{ Args []string }
	_ = json.NewDecoder(strings.NewReader(line)).Decode(&request) // a canceled request has no name
	var words []string
	for i, arg := range request.Args {
		if arg == "--" {
			break
		}
		if flag, _, _ := strings.Cut(arg, "="); i == 1 || strings.HasPrefix(flag, "--") {
			words = append(words, flag)
		}
	}
	return strings.Join(words, " ")
}

func (l *link) pass(point string) (up bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.passed, point) {
		return true
	}
	if l.passed = append(l.passed, point); l.dropsAt == nil || !l.dropsAt(point) {
		return true
	}
	for _, conn := range l.conns {
		_, _ = conn.CloseRead(), conn.CloseWrite() // it may have ended
	}
	l.conns, l.until, l.drops = nil, time.Now().Add(l.length), l.drops+1
	return false
}

// set ends an outage, and plans the next ones. It returns the points that were passed so far, and the number of drops.
func (l *link) set(length time.Duration, dropsAt func(point string) bool) (passed []string, drops int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	passed, drops = slices.Sorted(slices.Values(l.passed)), l.drops
	l.until, l.length, l.dropsAt, l.passed, l.drops = time.Time{}, length, dropsAt, nil, 0
	return passed, drops
}
