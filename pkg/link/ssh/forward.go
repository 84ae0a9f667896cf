package ssh

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Forward opens a TCP connection from the host to an address, which the host resolves. If sshd does not forward it, the first
// read or write returns the error.
func (n *Node) Forward(ctx context.Context, address string) (net.Conn, error) {
	m, err := n.link.forwardingMaster(ctx)
	if err != nil {
		return nil, n.explain(ctx, err)
	}

	conn, err := n.link.forward(ctx, m, address)
	if err != nil {
		return nil, n.explain(ctx, err)
	}
	return conn, nil
}

// forwardingMaster returns a master that can forward a connection, and logs in if necessary. It returns nil if this ssh
// cannot share a login. The caller has nothing to release: the link owns the master, and a forwarding does not count as
// a session.
func (l *link) forwardingMaster(ctx context.Context) (*master, error) {
	if m := l.connected(); m != nil {
		return m, nil
	}

	m, err := l.acquire(ctx)
	if err != nil {
		return nil, err
	}
	l.release(m) // only the login was needed; the master keeps running without the session
	return m, nil
}

// forward starts an ssh that connects to an address through a master. If m is nil, that ssh logs in by itself. The
// connection outlives ctx, and ends with the ssh or the link.
func (l *link) forward(ctx context.Context, m *master, address string) (*forwarded, error) {
	login := append(l.settings().keepalive(l.limit()), "-o", "ControlPath=none", "-o", "BatchMode=yes")
	if m != nil {
		login = m.options()
	}
	options := slices.Concat(l.settings().options(), login, []string{"-W", address})

	ours, theirs := net.Pipe()
	cmd := command(context.WithoutCancel(ctx), l.ssh, l.args(options...)...)
	cmd.Stdout = io.MultiWriter(pulse{m}, theirs)
	cmd.Env = new(dialog).environment(cmd.Environ())
	p, err := start(cmd)
	if err != nil {
		return nil, err
	}

	go m.killIfLost(p)
	go func() {
		transport.Feed(p.stdin, theirs)
		p.end()
	}()
	go func() {
		select {
		case <-p.ended:
		case <-l.closed:
		}
		_ = theirs.Close()
	}()

	return &forwarded{Conn: ours, process: p, master: m}, nil
}

// forwarded is a connection through ssh.
type forwarded struct {
	net.Conn
	process *process
	master  *master // nil if it has its own login
}

func (f *forwarded) Read(p []byte) (int, error) {
	n, err := f.Conn.Read(p)
	return n, f.explain(err)
}

func (f *forwarded) Write(p []byte) (int, error) {
	n, err := f.Conn.Write(p)
	return n, f.explain(err)
}

// explain replaces the end of a connection that sshd has not made by the reason.
func (f *forwarded) explain(err error) error {
	if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrClosedPipe) {
		return err
	}

	log := f.process.log.String()
	refused := strings.Contains(log, sessionRefused)
	if refused && f.master != nil {
		log = lastLine(f.master.log())
	}

	why := openFailed.FindString(log)
	switch {
	case strings.Contains(why, prohibited):
		return errors.New("its sshd forwards no connections (AllowTcpForwarding)")
	case why != "":
		return errors.New(clean(strings.TrimPrefix(why, "open failed: ")))
	case refused:
		return errors.New("its sshd has not forwarded the connection")
	}
	return err
}
