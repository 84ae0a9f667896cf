package ssh

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"
)

const (
	// sudoMark is printed before sudo starts. It separates the messages and failures of sudo from those of the login shell.
	sudoMark = "etcd-restore-starts-sudo"
	// sudoPrompt is the template of sudo's question. A shell that prints the command line does not print the question,
	// because only sudo replaces "%%".
	sudoPrompt = "etcd-restore%%password:%p:"
	// noExec is printed if sudo does not let a command start other programs.
	noExec = "etcd-restore-cannot-exec"

	trySudo = "run it again when this works: %s"
)

// sudoQuestion matches the result of sudoPrompt, with the text that sudo-rs puts around it. Its group is the account.
var sudoQuestion = regexp.MustCompile(`(?:\[sudo: )?etcd-restore%password:([^:\n]*):(?:\] [^:\n]*: ?)?`)

// sudoCall is one start of sudo.
type sudoCall struct {
	node        *Node
	interactive bool // sudo may ask questions

	host      *sudoState
	group     *password
	hostTurn  claim // is taken before groupTurn
	groupTurn claim

	answers  int    // number of passwords that were sent
	password string // the last one
	account  string // whose password sudo wants

	output  string    // of sudo
	changed time.Time // of output
}

// beginAsRoot begins a command, with sudo if the user needs it.
func (n *Node) beginAsRoot(ctx context.Context, c call) (session, error) {
	if !n.cfg.Sudo {
		return n.begin(ctx, c, nil)
	}

	host := &n.link.sudo
	group := &n.link.group.password
	sudo := &sudoCall{
		node: n, interactive: n.link.group.Ask != nil,
		host: host, group: group, hostTurn: claim{turn: &host.turn}, groupTurn: claim{turn: &group.turn},
	}
	defer sudo.hostTurn.release()
	defer sudo.groupTurn.release()

	if host.asks.Load() || !host.worked.Load() {
		if err := sudo.hostTurn.take(ctx); err != nil {
			return session{}, err
		}
		if host.rejected != nil {
			return session{}, host.rejected
		}
	}

	s, err := n.begin(ctx, c, sudo)
	if err != nil {
		sudo.recordFailure(err)
		return s, err
	}
	sudo.recordSuccess()
	return s, nil
}

// sent reports whether a password was sent. s may be nil.
func (s *sudoCall) sent() bool { return s != nil && s.answers > 0 }

// launcher returns the start of a command line. It becomes root unless s is nil, prints the mark, and runs its arguments.
func (s *sudoCall) launcher() string {
	const launch = `echo ` + mark + ` >&2; echo ` + mark + `; exec "$@"`
	if s == nil {
		return `/bin/sh -c '` + launch + `' sh`
	}
	flags := "-n"
	if s.interactive {
		flags = "-S -p " + sudoPrompt
	}
	// LC_ALL keeps the messages of sudo in English. A shell sets it, because some versions of env would take -S for themselves.
	return `/bin/sh -c 'echo ` + sudoMark + ` >&2; export LC_ALL=C; exec "$@"' sh sudo ` + flags +
		` -- sh -c '/bin/sh -c : || { echo ` + noExec + ` >&2; exit 1; }; ` + launch + `' sh`
}

// sudoOutput returns the part of stderr that sudo has printed, and whether sudo was started.
func sudoOutput(stderr string) (string, bool) {
	_, output, started := strings.Cut(stderr, sudoMark+"\n")
	return output, started
}

// answer sends a password if sudo has asked a new question. Without a question, the password would reach the command and
// sudo's I/O log. s may be nil.
func (s *sudoCall) answer(ctx context.Context, stderr string, p *process, d *dialog) error {
	output, started := sudoOutput(stderr)
	if s == nil || !s.interactive || !started {
		return nil
	}

	d.close() // a login has ended, and sudo may need the terminal
	if output != s.output {
		s.output = output
		s.changed = time.Now()
	}

	between := sudoQuestion.Split(output, -1)
	if len(between)-1 <= s.answers {
		return s.refuseOtherQuestion(between[len(between)-1])
	}
	lines := linesOf(between[s.answers])
	if s.sent() && len(lines) == 0 { // a rejection has a message
		return s.otherQuestion()
	}

	s.recordQuestion()
	s.account = clean(sudoQuestion.FindStringSubmatch(output)[1])

	ctx, cancel := p.whileRunning(ctx)
	defer cancel()
	text, err := s.choosePassword(ctx, lines)
	if isClosed(p.ended) { // the caller reports why
		return nil
	}
	if err != nil {
		return err
	}

	d.unseen.take(0)
	d.answered.Store(true)
	s.password = text
	s.answers++
	fmt.Fprintln(p.stdin, text) // if this fails, ssh has ended and reports why
	return nil
}

func (s *sudoCall) recordQuestion() {
	s.node.reached.Store(true)
	s.host.asks.Store(true)
	s.group.wanted.Store(true)
}

// refuseOtherQuestion returns an error if sudo waits after an unfinished line with a colon, as for a new password.
func (s *sudoCall) refuseOtherQuestion(latest string) error {
	if !strings.HasSuffix(strings.TrimRight(latest, " "), ":") || time.Since(s.changed) < messageDelay/2 {
		return nil
	}
	s.recordQuestion()
	return s.otherQuestion()
}

func (s *sudoCall) otherQuestion() error {
	f := &failure{
		cause: wrongPassword, text: "sudo asks for more than the password there",
		next: "if it needs a second factor, log in as root; if the password has expired, change it: %s",
	}
	return f.quote("sudo", s.output)
}

// user returns the name of the user on the host.
func (n *Node) user() string {
	if name := n.link.settings()["user"]; name != "" {
		return name
	}
	return "USER"
}

// failure returns the reason why sudo has ended without starting the command. Its exit code is 1 for all refusals, so its
// messages select the advice.
func (s *sudoCall) failure(code int, output string) error {
	const (
		asRoot     = "log in as root: --ssh root@HOST"
		forbidden  = "the user may not use sudo for all commands there"
		asks       = "sudo asks for a password there, and there is no terminal to ask on"
		atTerminal = "run it at a terminal, log in as root, or let the user use sudo without a password (NOPASSWD)"
	)

	exempt := "log in as root, or add this line with visudo on the node: Defaults:" + s.node.user()
	f := find(output, []trouble{
		{"is not in the sudoers", rejected, forbidden, asRoot},
		{"is not allowed to", rejected, forbidden, asRoot},
		{"I'm afraid I can't do that", rejected, forbidden, asRoot}, // sudo-rs
		{"you must have a tty", rejected, "sudo needs a terminal there (requiretty)", exempt + " !requiretty"},
	})

	unasked := find(output, []trouble{
		{"a password is required", rejected, asks, atTerminal},
		{"interactive authentication is required", rejected, asks, atTerminal}, // sudo-rs
	})

	switch {
	case lastLine(output) == noExec:
		return &failure{cause: rejected, text: "sudo lets no command start another one there (noexec)", next: exempt + " !noexec"}
	case code == notFound:
		f = &failure{cause: rejected, text: "sudo is not installed there", next: asRoot}
		return f.quote("the shell", output)
	case f != nil:
	case s.sent():
		f = &failure{cause: wrongPassword, text: "sudo has not accepted the password", next: trySudo}
	case s.groupTurn.held && s.group.unusable != nil:
		s.recordQuestion()
		return s.group.unusable
	case unasked != nil && !s.interactive:
		s.recordQuestion()
		f = unasked
	default:
		f = &failure{cause: rejected, text: "sudo has failed", next: tryByHand}
	}
	return f.quote("sudo", output)
}
