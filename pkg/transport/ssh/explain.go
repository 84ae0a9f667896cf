package ssh

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// trouble is a known error message of ssh or sudo.
type trouble struct {
	says string // part of the line
	is   string // message for the user; "" for the line itself
	next string // hint; %s is a command to paste
}

// configTroubles returns the messages about the configuration of ssh, after which it does not contact the host.
func configTroubles() []trouble {
	return []trouble{
		{"Bad configuration option", "", "correct the configuration of ssh, then try: %s"},
		{"terminating, ", "", "correct the configuration of ssh, then try: %s"},
		{"Can't open user config", "", "give a configuration file that exists: --ssh-config FILE"},
		{"Bad owner or permissions on", "", "let only its owner write to that file, then try: %s"},
	}
}

// troubles returns the known messages in order of importance, because ssh can print several
// of them. For example, it also reports a closed connection when a jump host refuses.
func troubles() []trouble {
	return []trouble{
		{"REMOTE HOST IDENTIFICATION HAS CHANGED", "its host key has changed", "find out why before you continue; ssh prints where the old key is stored: %s"},
		{"Host key verification failed", "its host key is not known", "log in once by hand, and compare the key that is shown: %s"},
		{"Too many authentication failures", "too many keys were tried", "set IdentityFile and IdentitiesOnly in the configuration of ssh, then try: %s"},
		{"Permission denied (", "no key of this machine is accepted there, or the key needs a passphrase, for which this program does not ask", "load the key with ssh-add, which asks for the passphrase, or give the right user: --ssh USER@HOST; then try: %s"},
		{"Could not resolve hostname", "", "give the host's name in DNS or in the configuration of ssh, then try: %s"},
		{"sudo: a password is required", "sudo asks for a password there", "log in as root, or let the user use sudo without one (NOPASSWD), then try: %s"},
		{"sudo: a terminal is required", "sudo asks for a password there", "log in as root, or let the user use sudo without one (NOPASSWD), then try: %s"},
		{"interactive authentication is required", "sudo asks for a password there", "log in as root, or let the user use sudo without one (NOPASSWD), then try: %s"}, // sudo-rs
		{"you must have a tty", "sudo needs a terminal there", "remove requiretty from its sudoers file, then try: %s"},
		{"is not in the sudoers", "the user may not use sudo there", "log in as root: --ssh root@HOST"},
		{"is not allowed to execute", "the user may not use sudo there", "log in as root: --ssh root@HOST"},
		{"I'm afraid I can't do that", "the user may not use sudo there", "log in as root: --ssh root@HOST"}, // sudo-rs
		{"sudo: not found", "sudo is not installed there", "log in as root: --ssh root@HOST"},
		{"sudo: command not found", "sudo is not installed there", "log in as root: --ssh root@HOST"},
		{"administratively prohibited", "the jump host does not forward ssh", "check AllowTcpForwarding in its sshd_config, then try: %s"},
		{"Connection refused", "", "check that sshd runs there, and try: %s"},
		{"Connection timed out", "", "check that the node is up and can be reached, and try: %s"},
		{"Operation timed out", "", "check that the node is up and can be reached, and try: %s"},
		{"No route to host", "", "check that the node is up and can be reached, and try: %s"},
		{"Network is unreachable", "", "check that the node is up and can be reached, and try: %s"},
		{"not responding", "", "check that the node is up and can be reached, and try: %s"},
		{"Connection reset by", "", "try it by hand: %s"},
		{"closed by remote host", "", "try it by hand: %s"},
		{"Connection closed by", "", "try it by hand: %s"},
		{"Broken pipe", "", "try it by hand: %s"},
	}
}

// find returns the most important trouble in the output of ssh, and its line.
func find(stderr string) (trouble, string, bool) {
	for _, t := range slices.Concat(configTroubles(), troubles()) {
		for line := range strings.Lines(stderr) {
			if strings.Contains(line, t.says) {
				return t, strings.TrimSpace(line), true
			}
		}
	}
	return trouble{}, "", false
}

func known(stderr string) bool {
	_, _, found := find(stderr)
	return found
}

// explain turns an error of ssh or sudo into one of this package. If the command on the
// host has failed, exited returns the error.
func (n *Node) explain(ctx context.Context, err error, stderr *tail, exited func(code int) error) error {
	const ofSSH = 255
	var exit *exec.ExitError
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &exit) && exit.Exited() && exit.ExitCode() != ofSSH && !n.sudoFailed(stderr.String()):
		return exited(exit.ExitCode())
	}
	t, line, found := find(stderr.String())
	ofConfig := slices.Contains(configTroubles(), t)
	switch {
	case !found && errors.Is(err, transport.ErrConnection):
		return hint.New(fmt.Errorf("%s: %w", n.Name(), err), "try it by hand: %s", n.byHand("true"))
	case !found:
		t.next, line = "try it by hand: %s", lastLine(stderr.String())
	}
	if t.is == "" {
		t.is = clean(line)
	}
	if t.is == "" {
		t.is = "ssh ended without an error message"
	}
	err = fmt.Errorf("%s: %w: %s", n.Name(), transport.ErrConnection, t.is)
	if ofConfig {
		err = reason.With(err, reason.SSHConfig)
	}
	if isSilent(stderr.String()) {
		err = silentError{err}
	}
	return hint.New(err, "%s", strings.ReplaceAll(t.next, "%s", n.byHand("true")))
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

// sudoFailed reports whether sudo has refused to start the command.
func (n *Node) sudoFailed(stderr string) bool {
	t, _, found := find(stderr)
	return n.cfg.Sudo && found && strings.Contains(t.is, "sudo")
}

// byHand returns a command line with which the user can try to log in.
func (n *Node) byHand(remote string) string {
	words := []string{"ssh"}
	if n.cfg.ConfigFile != "" {
		words = append(words, "-F", hint.Path(n.cfg.ConfigFile))
	}
	words = append(words, hint.Path(n.cfg.Host))
	if n.cfg.Sudo {
		words = append(words, "sudo", "-n")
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
