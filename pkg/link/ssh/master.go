package ssh

import (
	"context"
	"math"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// master is an ssh process whose login other ssh processes share.
type master struct {
	socket    string
	process   *process    // nil for the user's own master, which is never ended
	served    atomic.Bool // a session has begun
	abandoned atomic.Bool

	// For the heartbeat:
	via     *master // of the jump host; nil if there is none
	watched sync.Once
	silence atomic.Int32  // beats since the host's last answer
	lost    chan struct{} // is closed if the host has gone silent

	// Numbers of sessions, guarded by the link:
	sessions int // now
	peak     int
	room     int // the server's limit, as far as it is known
}

func (m *master) runs() bool {
	return !m.abandoned.Load() && (m.process == nil || !isClosed(m.process.ended))
}

func (m *master) hasRoom() bool { return m.runs() && m.sessions < m.room }

// abandon stops using the master.
func (m *master) abandon() {
	m.abandoned.Store(true)
	if m.process != nil {
		m.process.end()
	}
}

// options returns the options for using the master. Without the ProxyCommand, ssh would log in by itself if that fails.
func (m *master) options() []string {
	return []string{"-S", m.socket, "-o", "ControlMaster=no", "-o", "ProxyCommand=false", "-o", "BatchMode=yes"}
}

// log returns the messages of the master.
func (m *master) log() string {
	if m.process == nil {
		return ""
	}
	return m.process.log.String()
}

// tether is a script that runs a command until its input is closed, so that a master cannot outlive this process. A command
// on the host could do the same, but would take one of the server's MaxSessions. The script has its own process group.
const tether = `exec 3<&0
{
	read -r _ <&3
	kill -TERM -$$
} >/dev/null 2>&1 &
exec "$@" </dev/null 3<&-`

// cannotShare matches the messages of an ssh that cannot create the socket of a master.
var cannotShare = regexp.MustCompile(`unix_listener|muxserver_listen|link mux listener|ControlPath`)

// newMaster returns the user's open master, or else logs in. It returns nil if this ssh cannot share a login.
func (l *link) newMaster(ctx context.Context) (*master, error) {
	if l.settings() == nil {
		// On Debian, BatchMode changes the default of ServerAliveInterval. After an error, the login reports the reason.
		if text, err := l.query(ctx, "-G", "-o", "BatchMode=no"); err == nil {
			l.configured.Store(new(parseSettings(text)))
		}
	}

	if runtime.GOOS == "windows" {
		return nil, nil
	}

	if socket := l.settings()["controlpath"]; socket != "" && !l.borrowed && l.listens(ctx, socket) {
		l.borrowed = true
		m := &master{socket: socket, room: math.MaxInt, lost: make(chan struct{})}
		l.watch(m)
		return m, nil
	}

	via, err := l.jumpMaster(ctx)
	if err != nil {
		return nil, err
	}
	if via == nil {
		return l.logIn(ctx, nil)
	}
	defer l.jump.release(via)
	return l.logInThrough(ctx, via)
}

// query runs an ssh that does not contact the host.
func (l *link) query(ctx context.Context, options ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, l.loginLimit)
	defer cancel()
	out, err := command(ctx, l.ssh, l.args(options...)...).Output()
	return string(out), err
}

// listens reports whether a master answers at a socket.
func (l *link) listens(ctx context.Context, socket string) bool {
	_, err := l.query(ctx, "-S", socket, "-O", "check")
	return err == nil
}

// logIn starts a master. proxy has the options for the shared login to a jump host, if there is one.
func (l *link) logIn(ctx context.Context, proxy []string) (*master, error) {
	d, err := l.newDialog(ctx, proxy != nil || !l.settings().proxied())
	if err != nil {
		return nil, err
	}
	defer d.close()

	socket := l.newSocket()
	share := []string{"-N", "-S", socket, "-o", "ControlMaster=yes", "-o", "ControlPersist=no"}
	options := slices.Concat(l.settings().options(), l.settings().keepalive(l.approvalLimit()), d.options, proxy, share)

	cmd := command(context.WithoutCancel(ctx), "/bin/sh", append([]string{"-c", tether, "sh", l.ssh}, l.args(options...)...)...)
	cmd.Env = d.environment(cmd.Environ())
	cmd.Stderr = &d.unseen
	cmd.WaitDelay = endTime / 2 // a proxy may keep the standard error open
	p, err := start(cmd)
	if err != nil {
		return nil, err
	}

	ready := func() (bool, error) {
		_, err := os.Stat(socket)
		return err == nil, nil
	}
	if err := l.await(ctx, p, d, ready); err != nil {
		return nil, unfinished(err, p.log.String())
	}

	if !isClosed(p.ended) {
		return &master{socket: socket, process: p, room: math.MaxInt, lost: make(chan struct{})}, nil
	}
	if _, otherSSH := p.exitCode(); otherSSH || cannotShare.MatchString(p.log.String()) {
		return nil, nil
	}
	return nil, l.loginFailure(p.log.String())
}

// jumpMaster returns the master of the jump host, so that all nodes behind it need one login there. It returns nil if there
// is no jump host, or if ssh has to log in there by itself.
func (l *link) jumpMaster(ctx context.Context) (m *master, err error) {
	to, found := l.settings().jumpHost(l.destination)
	if !found {
		return nil, nil
	}
	if l.jump == nil {
		if l.jump, err = l.group.link(to); err != nil {
			return nil, err
		}
	}
	m, err = l.jump.acquire(ctx)
	return m, ofJumpHost(to.host, err)
}

// openFailed matches the message of a master whose server has not forwarded a connection.
var openFailed = regexp.MustCompile(`open failed: [^\r\n]*`)

// logInThrough starts a master whose connection passes through the master of the jump host.
func (l *link) logInThrough(ctx context.Context, via *master) (*master, error) {
	line := notation.ShellWord(l.ssh) + " -W '[%h]:%p'"
	for _, arg := range l.jump.args(append(via.options(), l.jump.settings().options()...)...) {
		line += " " + strings.ReplaceAll(notation.ShellWord(arg), "%", "%%")
	}

	earlier := via.log()
	m, err := l.logIn(ctx, []string{"-o", "ProxyCommand=" + line, "-o", "ProxyUseFdpass=no"})
	if m != nil {
		m.via = via
		via.heard()
		l.jump.watch(via)
	}

	if causeOf(err) != dropped {
		return m, err
	}
	if !l.jump.listens(ctx, via.socket) && ctx.Err() == nil {
		via.abandon()
		return nil, ofJumpHost(l.jump.host, dropFailure(strings.TrimPrefix(via.log(), earlier)))
	}

	// Only the master has the reason for a refusal, and it does not name the host. So different reasons are of no use.
	reasons := slices.Compact(openFailed.FindAllString(strings.TrimPrefix(via.log(), earlier), -1))
	if notForwarded(err) && len(reasons) == 1 {
		return nil, l.loginFailure(reasons[0])
	}
	return nil, err
}
