package ssh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// cause is the kind of a failure.
type cause int

const (
	dropped       cause = iota + 1 // a connection has ended
	absent                         // no connection was made
	silent                         // nothing answers at the address of the host itself
	rejected                       // by ssh, sshd or sudo
	misconfigured                  // ssh has not contacted the host
	noPassword                     // the user has not answered sudo
	wrongPassword
)

// lasts reports whether a failure will not pass by itself.
func (c cause) lasts() bool { return c >= rejected }

// failure is an error of ssh or sudo. Node.explain turns it into one for the user.
type failure struct {
	cause cause
	text  string
	next  string // hint; %s is a command to paste
	says  string // the known message that ssh has printed, if any
}

func (f *failure) Error() string { return f.text }

// causeOf returns 0 if err is not a failure.
func causeOf(err error) cause {
	if f, is := errors.AsType[*failure](err); is {
		return f.cause
	}
	return 0
}

// notForwarded reports whether the shared login to a jump host has not forwarded a connection.
func notForwarded(err error) bool {
	f, is := errors.AsType[*failure](err)
	return is && f.says == sessionRefused
}

// trouble is a known error message of ssh or sudo.
type trouble struct {
	says  string // part of the line
	cause cause
	is    string // message for the user; "" for the line itself
	next  string // as in failure
}

const (
	tryByHand = "try it by hand: %s"
	checkNode = "find out whether the node is off or unreachable, and try: %s"
	checkSlow = "find out whether the node is off or unreachable; if this command is only slow, raise ConnectTimeout in the ssh configuration: %s"
)

// prohibited is in the message of ssh if the configuration of sshd forbids a forwarding.
const prohibited = "administratively prohibited"

// loginTroubles returns the messages of a failed login in order of importance, because ssh can print several
// of them. For example, it also reports a closed connection when a jump host refuses.
func loginTroubles(canAsk bool) []trouble {
	const correct = "correct the ssh configuration, then try: %s"
	denied := trouble{"Permission denied (", rejected, "", "check the key or password, or give the right user: --ssh USER@HOST; then try: %s"}
	if !canAsk {
		denied.is = "no key of this machine is accepted there, or the login needs a passphrase, password or code, and there is no terminal to ask on"
		denied.next = "run it at a terminal, load the key with ssh-add, or give the right user: --ssh USER@HOST; then try: %s"
	}

	return []trouble{
		{"Bad configuration option", misconfigured, "", correct},
		{"terminating, ", misconfigured, "", correct},
		{"jumphost loop", misconfigured, "", correct},
		{"Can't open user config", misconfigured, "", "give a configuration file that exists: --ssh-config FILE"},
		{"Bad owner or permissions on", misconfigured, "", "let only its owner write to that file, then try: %s"},
		{"REMOTE HOST IDENTIFICATION HAS CHANGED", rejected, "its host key has changed", "find out why before you continue; ssh prints where the old key is stored: %s"},
		{"Host key verification failed", rejected, "its host key is not known", "log in once by hand, and compare the key that is shown: %s"},
		{"Too many authentication failures", rejected, "too many keys or passwords were tried", "set IdentityFile and IdentitiesOnly in the ssh configuration, then try: %s"},
		denied,
		{"Unable to negotiate with", rejected, "", correct},
		{prohibited, rejected, "the jump host does not forward ssh", "check AllowTcpForwarding in its sshd_config, then try: %s"},
		{"Could not resolve hostname", absent, "", "give the host's name in DNS or in the ssh configuration, then try: %s"},
		{"Connection refused", absent, "", "check that sshd runs there, and try: %s"},
		{"timed out during banner exchange", absent, "", checkSlow},
		{"connect to host", absent, "", checkNode},
		{"connect to address", absent, "", checkNode},
		{"connect failed", absent, "", checkNode},
		{sessionRefused, dropped, "the jump host has not forwarded the connection", checkNode},
	}
}

// dropTroubles returns the messages about a connection that has ended.
func dropTroubles() []trouble {
	return []trouble{
		{"Connection timed out", dropped, "", checkNode},
		{"Operation timed out", dropped, "", checkNode},
		{"No route to host", dropped, "", checkNode},
		{"Network is unreachable", dropped, "", checkNode},
		{"not responding", dropped, "", checkNode},
		{"Received disconnect", dropped, "", tryByHand},
		{"Connection reset by", dropped, "", tryByHand},
		{"closed by remote host", dropped, "", tryByHand},
		{"Connection closed by", dropped, "", tryByHand},
		{"Broken pipe", dropped, "", tryByHand},
	}
}

// find returns the failure for the first of the troubles that is in stderr, or nil.
func find(stderr string, troubles []trouble) *failure {
	for _, t := range troubles {
		for line := range strings.Lines(stderr) {
			if strings.Contains(line, t.says) {
				return &failure{cause: t.cause, text: cmp.Or(t.is, clean(strings.TrimSpace(line))), next: t.next, says: t.says}
			}
		}
	}
	return nil
}

// loginFailure returns the reason why ssh has not logged in.
func (l *link) loginFailure(stderr string) *failure {
	f := find(stderr, slices.Concat(loginTroubles(l.group.Ask != nil || l.group.OwnAskpass), dropTroubles()))
	if f == nil {
		f = dropFailure(stderr)
	}
	if f.cause == absent && isSilent(stderr) {
		f.cause = silent
	}
	return f.quote("ssh", stderr)
}

// dropFailure returns the reason why a connection has ended.
func dropFailure(stderr string) *failure {
	if f := find(stderr, dropTroubles()); f != nil {
		return f
	}
	return &failure{cause: dropped, text: cmp.Or(clean(lastLine(stderr)), "the connection was closed"), next: tryByHand}
}

// unfinished returns the failure for an error of link.await.
func unfinished(err error, stderr string) error {
	switch {
	case errors.Is(err, errUnanswered):
		return &failure{cause: rejected, text: "the question of ssh was not answered", next: tryByHand}
	case errors.As(err, new(lateError)):
		f := &failure{cause: absent, text: err.Error(), next: checkSlow}
		return f.quote("ssh", stderr)
	}
	return err
}

// ofJumpHost returns the error of a host whose jump host has failed with err.
func ofJumpHost(host string, err error) error {
	f, is := errors.AsType[*failure](err)
	if !is {
		return err
	}
	behind := &failure{cause: f.cause, text: "jump host " + NameOf(host) + ": " + f.text, next: f.next}
	if f.cause == silent {
		behind.cause = absent
	}
	return behind
}

// explain adds the node, the sentinels and the hint to an error of ssh or sudo.
func (n *Node) explain(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, transport.ErrProgram):
		return err
	}

	f, is := errors.AsType[*failure](err)
	err = fmt.Errorf("%s: %w: %w", n.Name(), transport.ErrConnection, err)
	switch {
	case !is: // this machine cannot start ssh
		return transport.Lasting(err)
	case f.cause == misconfigured:
		err = reason.With(err, reason.SSHConfig)
	case f.cause == silent:
		err = silentError{err}
	}

	if f.cause.lasts() {
		err = transport.Lasting(err)
	}
	return hint.New(err, "%s", strings.ReplaceAll(f.next, "%s", n.byHand("true")))
}

// unanswered matches the message of ssh if nothing answers at an address, which may be behind a jump host.
var unanswered = regexp.MustCompile(`(connect to (host|address) .*|open failed: connect failed): (No route to host|Host is down|(Connection|Operation) timed out)`)

// isSilent reports whether nothing answers at the address of the host itself. It returns false if a jump host does
// not answer, or if a name cannot be resolved, because then ssh has not tried to reach the host.
func isSilent(stderr string) bool {
	const viaProxy = "UNKNOWN port" // ssh has no address for a host behind a proxy command or jump host
	match := unanswered.FindString(stderr)
	return match != "" && (strings.HasPrefix(match, "open failed") || !strings.Contains(stderr, viaProxy))
}

// silentError is a connection error that is also transport.ErrSilent. Its text is unchanged, because it already
// contains the reason.
type silentError struct{ error }

func (e silentError) Unwrap() []error { return []error{e.error, transport.ErrSilent} }

// byHand returns a command line with which the user can try to log in.
func (n *Node) byHand(remote string) string {
	words := []string{"ssh"}
	if n.cfg.ConfigFile != "" {
		words = append(words, "-F", hint.Path(n.cfg.ConfigFile))
	}
	host := hint.Path(n.cfg.Host)
	switch {
	case n.link.sudo.asks.Load():
		words = append(words, "-t", host, "sudo")
	case n.cfg.Sudo:
		words = append(words, host, "sudo", "-n")
	default:
		words = append(words, host)
	}
	return strings.Join(append(words, remote), " ")
}

// clean removes terminal control characters.
func clean(s string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return -1
		}
		return r
	}, s)
}
