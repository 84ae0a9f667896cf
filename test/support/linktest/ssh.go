package linktest

import (
	"bufio"
	_ "embed" // for script
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

//go:embed ssh.sh
var script string

// InstallSSH writes an ssh that reports the points of requests. Its directory has to come first in $PATH.
func (l *Link) InstallSSH(t *testing.T, dir string) {
	t.Helper()
	need.Program(t, "ssh")
	ssh, err := exec.LookPath("ssh")
	text := strings.NewReplacer("$LINK_SSH", ssh, "$LINK_PORT", strconv.Itoa(listen(t, l.servePoint))).Replace(script)
	kit.Must(t, err, os.WriteFile(filepath.Join(dir, "ssh"), []byte(text), 0o700))
}

// servePoint answers the script.
func (l *Link) servePoint(conn *net.TCPConn) {
	var process, moment string
	in := bufio.NewReader(conn)
	_, _ = fmt.Fscan(in, &process, &moment) // the process may have been killed
	if line, _ := in.ReadString('\n'); moment == "before" {
		l.requests.Store(process, requestName(line))
	}
	name, sent := l.requests.Load(process)
	fmt.Fprintln(conn, !sent || l.pass(fmt.Sprint(moment, " ", name)))
}

// Serve returns a port of 127.0.0.1 that leads over the link to the standard streams of a new process.
func (l *Link) Serve(t *testing.T, server func() *exec.Cmd) int {
	return listen(t, func(conn *net.TCPConn) {
		socket, err := conn.File()
		if err != nil {
			return
		}
		defer socket.Close()
		if cmd := server(); l.admit(conn) {
			cmd.Stdin, cmd.Stdout = socket, socket
			_ = cmd.Run() // the client reports all failures
		}
	})
}

// Forward returns a port of 127.0.0.1 that leads over the link to an address.
func (l *Link) Forward(t *testing.T, address string) int {
	return listen(t, func(conn *net.TCPConn) {
		if !l.admit(conn) {
			return
		}
		server, err := net.Dial("tcp", address)
		if err != nil {
			return // the client reports all failures
		}
		go func() {
			_, _ = io.Copy(server, conn)
			_ = server.Close()
		}()
		_, _ = io.Copy(conn, server)
	})
}

// listen calls serve for each connection to the port that it returns.
func listen(t *testing.T, serve func(*net.TCPConn)) int {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	kit.Must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.AcceptTCP(); err == nil; conn, err = listener.AcceptTCP() {
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}
