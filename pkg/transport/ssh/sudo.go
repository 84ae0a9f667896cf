package ssh

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"

	"github.com/etcd-restore/etcd-restore/internal/protocol/askpass"
)

// sudoPrompt is sudo's question for the password. The command line has "%%" in its place, so a shell that prints the command
// line does not print the question.
const sudoPrompt = "etcd-restore%password:"

// noExec is printed if sudo does not let a command start other programs.
const noExec = "etcd-restore-cannot-exec"

// password is the user's password for sudo, for all hosts of a group.
type password struct {
	wanted atomic.Bool // by the sudo of any host

	turn       turn // held while a host gets the password for the first time; guards the following fields
	text       string
	known      bool
	unanswered string // the last host that has received the password without giving a verdict; "" if none
	unusable   error  // why no further host gets it
}

// SudoAsks reports whether the sudo of a host has asked for a password. g may be nil.
func (g *Group) SudoAsks() bool { return g != nil && g.password.wanted.Load() }

// sudoState contains what is known about the sudo of one host.
type sudoState struct {
	turn     turn // held while sudo may be checking the password; guards the other fields
	password string
	accepted bool
	rejected error
}

// sudoCall is one start of sudo. The zero value has no password.
type sudoCall struct {
	hasPassword bool
	password    string
	prompts     int // how often sudo has asked
}

// sent reports whether the password was sent. s may be nil.
func (s *sudoCall) sent() bool { return s != nil && s.prompts > 0 }

// launcher returns the start of a command line. It becomes root unless s is nil, prints the mark, and runs its arguments.
func (s *sudoCall) launcher() string {
	const launch = `echo ` + mark + ` >&2; echo ` + mark + `; exec "$@"`
	if s == nil {
		return `/bin/sh -c '` + launch + `' sh`
	}
	flags := "-n"
	if s.hasPassword {
		flags = "-S -p " + strings.ReplaceAll(sudoPrompt, "%", "%%")
	}
	// LC_ALL keeps the messages of sudo in English.
	return `env LC_ALL=C sudo ` + flags + ` -- sh -c '/bin/sh -c : || { echo ` + noExec + ` >&2; exit 1; }; ` + launch + `' sh`
}

// answer sends the password after sudo's first question, and ends the input after a second one. Without a question, the
// password would reach the command and sudo's I/O log.
func (s *sudoCall) answer(stderr string, stdin io.WriteCloser) {
	if s == nil || !s.hasPassword {
		return
	}
	prompts := strings.Count(stderr, sudoPrompt)
	if prompts <= s.prompts {
		return
	}
	if s.prompts = prompts; prompts == 1 {
		fmt.Fprintln(stdin, s.password) // if this fails, ssh has ended and reports why
	} else {
		_ = stdin.Close()
	}
}

// beginAsRoot begins a command, with sudo if the user needs it. The user is asked while no sudo waits, because sudo has a time
// limit, and may count an abandoned question as a failure.
func (n *Node) beginAsRoot(ctx context.Context, c call) (session, error) {
	if !n.cfg.Sudo {
		return n.begin(ctx, c, nil)
	}
	if !n.sudoAsks.Load() {
		s, err := n.begin(ctx, c, &sudoCall{})
		if causeOf(err) != needsPassword {
			return s, err
		}
		n.reached.Store(true)
		n.link.group.password.wanted.Store(true)
		if n.link.group.Ask == nil {
			return s, err
		}
		n.sudoAsks.Store(true)
	}
	if err := n.sudo.turn.take(ctx); err != nil {
		return session{}, err
	}
	defer n.sudo.turn.release()
	switch {
	case n.sudo.rejected != nil:
		return session{}, n.sudo.rejected
	case n.sudo.accepted:
		return n.beginWithPassword(ctx, c, &sudoCall{hasPassword: true, password: n.sudo.password})
	}
	return n.tryPassword(ctx, c)
}

// tryPassword begins a command on a host that has not accepted the password yet. Only one host at a time does that, so that a
// typing error does not lock an account that the hosts share.
func (n *Node) tryPassword(ctx context.Context, c call) (session, error) {
	p := &n.link.group.password
	if err := p.turn.take(ctx); err != nil {
		return session{}, err
	}
	defer p.turn.release()
	if !p.known && p.unusable == nil {
		var err error
		p.text, err = n.askPassword(ctx)
		if ctx.Err() != nil {
			return session{}, ctx.Err()
		}
		if p.known = err == nil; !p.known {
			p.unusable = &failure{cause: rejected, text: "sudo asks for a password there, and none was given", next: "run it again, and type the password"}
		}
	}
	if p.unusable != nil {
		return session{}, p.unusable
	}
	n.sudo.password = p.text
	sudo := &sudoCall{hasPassword: true, password: p.text}
	s, err := n.beginWithPassword(ctx, c, sudo)
	switch {
	case err != nil && sudo.sent() && !causeOf(err).lasts(): // a rejection may have been lost, so only the user may repeat it
		p.known, p.unanswered = false, n.Name()
	case causeOf(err) == wrongPassword:
		p.unusable = &failure{cause: rejected, text: "the password for sudo was not tried, because " + n.Name() + " has rejected it", next: retypePassword}
	}
	return s, err
}

func (n *Node) askPassword(ctx context.Context) (string, error) {
	g := n.link.group
	if err := g.terminal.take(ctx); err != nil {
		return "", err
	}
	defer g.terminal.release()
	text := "[sudo] password for " + n.user() + " on the nodes: "
	if host := g.password.unanswered; host != "" {
		text = "The connection to " + host + " ended before sudo accepted or rejected the password.\n" + text
	}
	return g.Ask(ctx, askpass.Question{Text: text})
}

const retypePassword = "run it again; all nodes need the same password, and no second factor for sudo"

func (n *Node) beginWithPassword(ctx context.Context, c call, sudo *sudoCall) (session, error) {
	s, err := n.begin(ctx, c, sudo)
	switch {
	case err == nil:
		n.sudo.accepted = n.sudo.accepted || sudo.sent()
	case sudo.prompts > 1, causeOf(err) == wrongPassword:
		err = &failure{cause: wrongPassword, text: "sudo has not accepted the password", next: retypePassword}
		n.sudo.rejected = err
	case sudo.sent() && causeOf(err).lasts():
		n.sudo.rejected = err
	}
	return s, err
}

// user returns the name of the user on the host.
func (n *Node) user() string {
	if name := n.link.settings()["user"]; name != "" {
		return name
	}
	return "USER"
}

// sudoFailure returns the reason why sudo has not started a command, or nil if sudo has not failed.
func (n *Node) sudoFailure(code int, stderr string) *failure {
	if !n.cfg.Sudo {
		return nil
	}
	const (
		asRoot     = "log in as root: --ssh root@HOST"
		forbidden  = "the user may not use sudo for all commands there"
		asks       = "sudo asks for a password there, and there is no terminal to ask on"
		atTerminal = "run it at a terminal, log in as root, or let the user use sudo without a password (NOPASSWD)"
	)
	exempt := "log in as root, or add this line with visudo on the node: Defaults:" + n.user()
	last := clean(lastLine(strings.ReplaceAll(stderr, sudoPrompt, "")))
	f := find(stderr, []trouble{
		{"is not in the sudoers", rejected, forbidden, asRoot},
		{"is not allowed to", rejected, forbidden, asRoot},
		{"I'm afraid I can't do that", rejected, forbidden, asRoot}, // sudo-rs
		{"incorrect password attempt", wrongPassword, "", retypePassword},
		{"incorrect authentication attempt", wrongPassword, "", retypePassword}, // sudo-rs
		{"a password is required", needsPassword, asks, atTerminal},
		{"interactive authentication is required", needsPassword, asks, atTerminal}, // sudo-rs
		{"you must have a tty", rejected, "sudo needs a terminal there (requiretty)", exempt + " !requiretty"},
	})
	switch {
	case f != nil:
		return f
	case last == noExec:
		return &failure{cause: rejected, text: "sudo lets no command start another one there (noexec)", next: exempt + " !noexec"}
	case code == notFound && strings.Contains(last, "sudo"):
		return &failure{cause: rejected, text: "sudo is not installed there", next: asRoot}
	case strings.Contains(stderr, sudoPrompt), strings.HasPrefix(last, "sudo"):
		return &failure{cause: rejected, text: fmt.Sprintf("sudo has failed with %q", last), next: tryByHand}
	}
	return nil
}
