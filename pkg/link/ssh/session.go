package ssh

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// call is a command for the host.
type call struct {
	remote string    // a program and its arguments, for any shell
	in     io.Reader // is not read before the command has begun
	stdout io.Writer // receives the output of the command, without the output of the login shell before it
	stderr io.Writer
	log    *tail                // gets the end of stderr
	failed func(code int) error // explains an exit code of the command
}

// session is a command that has begun on the host.
type session struct {
	*process
	master *master // nil if the command has its own login
}

// run runs a command on the host as root, and waits for it. When ctx ends, the input of the command
// is closed, so that the command stops.
func (n *Node) run(ctx context.Context, c call) error {
	s, err := n.reach(ctx, c)
	if err != nil {
		return err
	}
	defer n.link.release(s.master)

	go transport.Feed(s.stdin, c.in)
	<-s.ended

	code, exited := s.exitCode()
	switch {
	case s.err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case exited:
		return c.failed(code)
	}
	return n.explain(ctx, n.whyLost(ctx, s, c.log.String()))
}

// firstLoginTime is how long the first login to a host is repeated. With the last pause, that is about as long as one attempt
// waits for a silent host.
const firstLoginTime = 7 * time.Second

// reach begins a command. If the host has never answered, it bridges a short outage. After that the host counts as off.
func (n *Node) reach(ctx context.Context, c call) (s session, err error) {
	if n.reached.Load() {
		s, err = n.beginAsRoot(ctx, c)
		return s, n.explain(ctx, err)
	}

	first := time.Now()
	quiet := transport.WithSharedOutage(ctx, func(error) {}) // no connection was lost
	err = transport.Bridge(quiet, n.Name(), func(func()) error {
		begun := time.Now()
		wasOnline := n.link.group.online()
		s, err = n.beginAsRoot(ctx, c)

		// A failure only shows that the host is off if the network of this machine works.
		absentWhileOnline := wasOnline && causeOf(err) == absent
		off := n.link.group.online() && (causeOf(err) == silent || absentWhileOnline)
		late := time.Since(first)+time.Since(begun) > firstLoginTime // the next attempt may take as long as this one

		err = n.explain(ctx, err)
		if transport.IsDrop(err) && !n.reached.Load() && (off || late) {
			return transport.Lasting(err)
		}
		return err
	})

	if transport.IsDrop(err) && !n.reached.Load() {
		err = transport.Lasting(err)
	}
	return s, err
}

// errOtherMaster is returned if a command has not begun, but may do so with another master.
var errOtherMaster = errors.New("the login has no session for the command")

// begin starts a command, and waits until it runs. sudo is nil if the user is root.
func (n *Node) begin(ctx context.Context, c call, sudo *sudoCall) (session, error) {
	for {
		m, err := n.link.acquire(ctx)
		if err != nil {
			return session{}, err
		}

		s, err := n.beginWith(ctx, m, c, sudo)
		if err == nil {
			return s, nil
		}
		n.link.release(m)
		if !errors.Is(err, errOtherMaster) {
			return session{}, err
		}
	}
}

func (n *Node) beginWith(ctx context.Context, m *master, c call, sudo *sudoCall) (s session, err error) {
	if err := sudo.queue(ctx); err != nil {
		return s, err
	}

	l := n.link
	d := &dialog{}
	options := append(l.settings().keepalive(l.limit()), "-o", "ControlMaster=no", "-o", "ControlPath=none")
	if m != nil {
		options = m.options()
	} else if d, err = l.newDialog(ctx, !l.settings().proxied()); err != nil {
		return s, err
	}
	defer d.close()

	if m != nil && m.process != nil {
		n.reached.Store(true)
	}

	cmd := command(ctx, l.ssh, append(l.args(slices.Concat(l.settings().options(), d.options, options)...), "exec "+sudo.launcher()+" "+c.remote)...)
	stdout := &marked{to: orDiscard(c.stdout)}
	stderr := &marked{to: orDiscard(c.stderr)}
	cmd.Stdout = io.MultiWriter(pulse{m}, stdout)
	cmd.Stderr = io.MultiWriter(pulse{m}, &d.unseen, stderr)
	cmd.Env = d.environment(cmd.Environ())
	s.master = m
	if s.process, err = start(cmd); err != nil {
		return s, err
	}

	go m.killIfLost(s.process)
	err = l.await(ctx, s.process, d, func() (bool, error) {
		if stdout.begun.Load() {
			return true, nil
		}
		return false, sudo.answer(ctx, stderr.before(), s.process, d)
	})

	switch {
	case err != nil:
		err = unfinished(err, stderr.before())
		l.recordRejection(err)
		return s, err
	case !stdout.begun.Load():
		return s, n.whyNotBegun(ctx, s, sudo, stdout.before())
	case m != nil:
		m.served.Store(true)
		l.watch(m) // not earlier, because sshd answers nothing while PAM opens the session
	}

	n.reached.Store(true)
	return s, nil
}

// sessionRefused is the message of ssh if the server of its master has refused a session or a forwarding.
const sessionRefused = "Session open refused by peer"

// whyNotBegun returns the error of an ssh that has ended before its command began.
func (n *Node) whyNotBegun(ctx context.Context, s session, sudo *sudoCall, stdout string) error {
	stderr := s.log.String()
	code, exited := s.exitCode()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case exited:
		if output, started := sudoOutput(stderr); started && sudo != nil {
			return sudo.failure(code, output)
		}
		return n.notBegun(code, cmp.Or(lastLine(stdout), stderr))
	case s.master == nil:
		err := n.link.loginFailure(stderr)
		n.link.recordRejection(err)
		return err
	case s.master.isLost() && s.master.process == nil && !sudo.sent():
		return errOtherMaster
	case !strings.Contains(stderr, sessionRefused):
		return n.whyLost(ctx, s, "")
	case n.link.lowerRoom(s.master):
		return errOtherMaster
	}
	return &failure{cause: rejected, text: "its sshd refuses to run commands", next: "check MaxSessions in its sshd_config, then try: %s"}
}

// whyLost returns the reason why a session has ended without an exit code. If a shared connection broke, only the master has it.
func (n *Node) whyLost(ctx context.Context, s session, stderr string) error {
	m := s.master
	if m == nil {
		return dropFailure(stderr)
	}
	if m.isLost() {
		return silenceFailure()
	}

	if n.link.listens(ctx, m.socket) || ctx.Err() != nil {
		return &failure{cause: dropped, text: cmp.Or(clean(lastLine(stderr)), "the command has ended without an exit code"), next: tryByHand}
	}

	if m.process != nil {
		m.process.endsSoon() // it prints the reason last
	}
	m.abandon()
	return dropFailure(m.log())
}
