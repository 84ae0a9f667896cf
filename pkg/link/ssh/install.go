package ssh

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

const (
	cannotExec = 126 // of sh: see POSIX, 2.8.2
	notFound   = 127
)

// installed is the program on the host.
type installed struct {
	mu   sync.Mutex
	path string // "" if the host may not have it
}

// install copies the program to the host, unless the host has it.
func (n *Node) install(ctx context.Context) error {
	_, err := n.agent(ctx)
	return err
}

// agent installs the program if necessary, and returns its path.
func (n *Node) agent(ctx context.Context) (string, error) {
	n.program.mu.Lock()
	defer n.program.mu.Unlock()

	if n.program.path == "" {
		builds, err := n.cfg.Program.Set()
		if err != nil {
			return "", err
		}

		d := transport.Delivery{
			Node: n.Name(), Choose: builds.For, Progress: n.cfg.Program.Progress,
			Session: func(stdin io.Reader, stdout io.Writer) error { return n.script(ctx, stdin, stdout) },
		}
		if n.program.path, err = d.Run(ctx); err != nil {
			return "", err
		}
	}
	return n.program.path, nil
}

// script runs the script that receives the program, as root.
func (n *Node) script(ctx context.Context, stdin io.Reader, stdout io.Writer) error {
	stderr := &tail{}
	return n.run(ctx, call{
		remote: "sh -c '" + transport.HostScript() + "'", in: stdin, stdout: stdout, stderr: stderr, log: stderr,
		failed: func(code int) error { return n.explainScript(code, stderr.String()) },
	})
}

// explainScript explains why the script has failed.
func (n *Node) explainScript(code int, stderr string) error {
	f := transport.DeliveryFailureOf(code, stderr)
	err := fmt.Errorf("%s: %w", n.Name(), f.Err())
	switch f.Cause {
	case transport.NoSpace:
		return hint.New(fmt.Errorf("%s: %w for the program in %s", n.Name(), durable.ErrNoSpace, f.Subject), "free some on the node: df -h %s", hint.Path(f.Subject))
	case transport.ReadOnly, transport.NoWrite:
		return hint.New(err, "find out why: %s", n.byHand("dmesg"))
	case transport.NotRoot:
		return hint.New(err, "log in as root: --ssh root@%s; or let the user use sudo: --ssh-sudo", n.Name())
	case transport.NoTool:
		return hint.New(err, "install coreutils on the node")
	case transport.NotOwned:
		return hint.New(err, "inspect it on the node, and move it away: ls -ld %s", hint.Path(f.Subject))
	case transport.NoExec:
		return hint.New(err, "install the same build on the node as /usr/bin/%s, writable only by root", nodeprogram.Name)
	case transport.NoStart:
		return hint.New(err, "start it there by hand: %s", n.byHand(hint.Path(f.Subject)+" version"))
	}
	return err
}

// cannotRun returns the error if the agent does not start any more, for example after a cleanup. The command has not
// begun, so it counts as a dropped link: the next attempt installs the program again, or finds out why it cannot.
func (n *Node) cannotRun(code int, agent, stderr string) error {
	n.program.mu.Lock()
	defer n.program.mu.Unlock()
	n.program.path = ""
	cause := fmt.Errorf("the program does not start any more: %s", clean(lastLine(stderr)))
	if path, _, _ := strings.Cut(agent, " "); code == notFound {
		cause = nodeprogram.RemovedError{Path: path}
	}
	return hint.New(fmt.Errorf("%s: %w: %w", n.Name(), transport.ErrConnection, cause), "run it again")
}

// notBegun returns the error if the login shell has ended without starting the command.
func (n *Node) notBegun(code int, output string) error {
	text := fmt.Sprintf("the login shell of the user does not start it: exit code %d", code)
	if line := clean(lastLine(output)); line != "" {
		text += fmt.Sprintf(", after %q", line)
	}
	return hint.New(fmt.Errorf("%s: %w: %s", n.Name(), transport.ErrProgram, text), "log in as a user with an ordinary shell: --ssh USER@HOST; or find out what the shell does: %s", n.byHand("true"))
}
