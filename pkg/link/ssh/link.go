package ssh

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
)

// link contains the logins to one destination. One is enough, unless the server limits the sessions of a login.
type link struct {
	destination
	group      *Group
	users      int // guarded by the group
	ssh        string
	dir        *scratch.Dir  // for sockets; private
	loginLimit time.Duration // see loginTimeout
	sudo       sudoState
	shown      sync.Map // lines of ssh and sudo that were printed
	sockets    atomic.Int32
	configured atomic.Pointer[settings]
	closed     chan struct{}
	freed      chan struct{} // signals the end of a session to a waiting request

	// Only the pending login uses these:
	jump     *link // nil if there is no shared login to a jump host
	borrowed bool  // the user's master was found before

	mu       sync.Mutex
	masters  []*master
	pending  *login // nil if no login is in progress
	rejected error  // of a login that must not be repeated
	plain    bool   // sharing a login does not work: each command logs in
}

// login is an attempt to get a master. It does not end with the request that began it, because others may wait for it.
type login struct {
	stop context.CancelFunc
	done chan struct{}
	err  error // valid after done is closed
}

func newLink(g *Group, to destination) (*link, error) {
	l := &link{destination: to, group: g, users: 1, loginLimit: loginTimeout, closed: make(chan struct{}), freed: make(chan struct{})}
	var err error
	if l.ssh, err = exec.LookPath("ssh"); err != nil {
		return nil, hint.New(fmt.Errorf("%w: %w", ErrNoSSH, err), "install it: apt-get install openssh-client, or dnf install openssh-clients")
	}
	const longest = 52 // the path of a socket has at most 103 bytes on macOS, and ssh appends 17
	parent := os.TempDir()
	if runtime.GOOS != "windows" && (len(parent) > longest || strings.ContainsAny(parent, "%$")) {
		parent = "/tmp"
	}
	l.dir, err = scratch.New(parent)
	return l, err
}

// newSocket returns a path that was not used before, because a killed master leaves its socket behind.
func (l *link) newSocket() string {
	return filepath.Join(l.dir.Path, strconv.Itoa(int(l.sockets.Add(1))))
}

// settings returns nil until a login has read them.
func (l *link) settings() settings {
	if s := l.configured.Load(); s != nil {
		return *s
	}
	return nil
}

// limit returns the time limit for a connection and its login.
func (l *link) limit() time.Duration {
	s := l.settings()
	return time.Duration(max(1, s.number("connectionattempts")))*s.connectTimeout(l.destination) + l.loginLimit
}

// approvalLimit returns the time limit for a login that waits after a message.
func (l *link) approvalLimit() time.Duration {
	if l.group.Ask == nil {
		return l.limit()
	}
	return max(l.limit(), approvalTimeout)
}

// connected returns a running master, or nil.
func (l *link) connected() *master {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at := slices.IndexFunc(l.masters, (*master).runs); at >= 0 {
		return l.masters[at]
	}
	return nil
}

// sessionWait is how long a request waits for the session of another one before it causes a further login.
const sessionWait = time.Second

// acquire reserves a session of a master, and logs in if necessary. It returns nil if the command has to log in by itself.
func (l *link) acquire(ctx context.Context) (*master, error) {
	for waited := false; ctx.Err() == nil; {
		if m, found := l.reserve(); found {
			return m, nil
		}

		if !waited && l.connected() != nil {
			select {
			case <-l.freed:
			case <-ctx.Done():
			case <-time.After(sessionWait):
				waited = true
			}
			continue
		}

		if err := l.awaitLogin(ctx); err != nil {
			return nil, err
		}
	}
	return nil, ctx.Err()
}

func (l *link) reserve() (m *master, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := slices.IndexFunc(l.masters, (*master).hasRoom)
	if at < 0 {
		return nil, l.plain && l.rejected == nil
	}
	m = l.masters[at]
	m.sessions++
	m.peak = max(m.peak, m.sessions)
	return m, true
}

// release returns the session of acquire.
func (l *link) release(m *master) {
	if m == nil {
		return
	}
	l.mu.Lock()
	m.sessions--
	l.mu.Unlock()
	select {
	case l.freed <- struct{}{}:
	default:
	}
}

// lowerRoom records that the server has refused a session. It reports whether another attempt may get one.
func (l *link) lowerRoom(m *master) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.sessions <= m.room { // otherwise a simultaneous refusal has lowered it
		m.room = min(m.room, m.peak) - 1
	}
	return m.room > 0 || m.process == nil || m.served.Load()
}

// awaitLogin waits for the pending login, or for a new one.
func (l *link) awaitLogin(ctx context.Context) error {
	l.mu.Lock()
	if l.rejected != nil || l.plain || slices.ContainsFunc(l.masters, (*master).hasRoom) {
		defer l.mu.Unlock()
		return l.rejected
	}

	if l.pending == nil {
		detached, stop := context.WithCancel(context.WithoutCancel(ctx))
		l.pending = &login{stop: stop, done: make(chan struct{})}
		go func() { l.finishLogin(l.newMaster(detached)) }()
	}
	pending := l.pending
	l.mu.Unlock()

	select {
	case <-pending.done:
		return pending.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *link) finishLogin(m *master, err error) {
	l.recordRejection(err)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case m != nil:
		l.masters = append(l.masters, m)
	case err == nil:
		l.plain = true
	}
	l.pending.err = err
	l.pending.stop()
	close(l.pending.done)
	l.pending = nil
}

// recordRejection prevents further logins if err will not pass by itself, because they could lock the user's account.
func (l *link) recordRejection(err error) {
	if f := (*failure)(nil); errors.As(err, &f) && f.cause.lasts() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.rejected = err
	}
}

// close ends the logins, unless another host still uses them.
func (l *link) close() error {
	if !l.group.forget(l) {
		return nil
	}

	close(l.closed)
	l.mu.Lock()
	l.plain = true
	pending := l.pending
	l.mu.Unlock()

	if pending != nil {
		pending.stop()
		<-pending.done
	}

	for _, m := range l.masters { // only a login changes them
		m.abandon()
	}

	err := l.dir.Remove()
	if l.jump != nil {
		err = errors.Join(err, l.jump.close())
	}
	return err
}
