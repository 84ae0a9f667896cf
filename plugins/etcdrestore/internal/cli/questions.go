package cli

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/link/ssh"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// KeepLogins lets a command that connects repeatedly log in to each host once, until it calls end.
func KeepLogins(ctx context.Context, o *ClusterOptions) (end func()) {
	return o.sshGroup(ctx).KeepLogins()
}

// sshGroup returns the group for the hosts of --ssh.
func (o *ClusterOptions) sshGroup(ctx context.Context) *ssh.Group {
	if o.group == nil {
		o.group = o.newSSHGroup(ctx)
	}
	return o.group
}

// newSSHGroup returns a group that asks on the terminal of the command, if there is one.
func (o *ClusterOptions) newSSHGroup(ctx context.Context) *ssh.Group {
	wanted := os.Getenv("SSH_ASKPASS_REQUIRE")
	group := &ssh.Group{
		OwnAskpass: os.Getenv("SSH_ASKPASS") != "" && (wanted == "force" || wanted == "prefer"),
		Warn:       func(text string) { o.Say("warning: %s", text) },
	}

	terminal := output.TerminalOf(ctx)
	if terminal == nil {
		return group
	}

	group.Ask = func(ctx context.Context, q ssh.Question) (string, error) {
		var lines []string
		for line := range strings.Lines(q.Text) {
			lines = append(lines, output.Clean(strings.TrimRight(line, "\r\n")))
		}
		text := strings.Join(lines, "\n")
		if q.Kind == ssh.Notice {
			o.Say("%s", text)
			return "", nil
		}
		return terminal.Ask(ctx, text, q.Kind == ssh.Visible)
	}
	return group
}

// SudoAsks reports whether sudo needs a terminal for its password, so that a command for the user needs ssh -t.
func SudoAsks(o *ClusterOptions) bool { return o.group.SudoAsks() }

// NeedsSudo reports whether a host was not asked because --ssh-sudo is missing.
func NeedsSudo(o *ClusterOptions, host string) bool {
	return !o.SSHSudo && slices.Contains(o.notRoot, host)
}
