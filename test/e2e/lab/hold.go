package lab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Hold controls a program that is started on a node through ssh, and that is stopped when its journal
// reaches a line.
type Hold struct {
	node  *Node
	line  string
	stdin io.Closer
	held  chan struct{} // closed when the program is stopped
	ended chan struct{} // closed when all programs that were started through this ssh server have ended
}

// HoldSSH stops the next program that is started through ssh, even if it runs detached, at a line in the
// format of RunUntil. Only one Hold can exist for a node. Release ends it.
func (n *Node) HoldSSH(t etcdtest.T, line string) *Hold {
	t.Helper()
	n.endSSH(t)
	// A detached program may run longer than a subtest, so it ends with the node and not with the test.
	cmd := n.command(context.WithoutCancel(t.Context()), Stopat, "-hold", line, "/usr/sbin/sshd", "-D")
	stderr, err := cmd.StderrPipe()
	if err != nil {
		t.Fatalf("%v", err)
	}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatalf("%v", err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v", err)
	}
	h := &Hold{n, line, stdin, make(chan struct{}), make(chan struct{})}
	go func() {
		defer close(h.ended)
		for lines := bufio.NewScanner(stderr); lines.Scan(); {
			if lines.Text() == "stopat: held" {
				close(h.held)
			}
		}
		_ = cmd.Wait() // it ends at the latest when the node is powered off
	}()
	n.awaitSSH(t)
	return h
}

// Wait waits until the program is stopped.
func (h *Hold) Wait(t etcdtest.T) {
	t.Helper()
	select {
	case <-h.held:
	case <-h.ended:
		t.Fatalf("%s: no program was held at %s", h.node.Name, h.line)
	case <-time.After(limit):
		t.Fatalf("%s: no program was held at %s in %v", h.node.Name, h.line, limit)
	case <-t.Context().Done():
		t.Fatalf("%s: no program was held at %s: %v", h.node.Name, h.line, t.Context().Err())
	}
}

// Release continues the program. Programs that are started through ssh later are not stopped.
func (h *Hold) Release(t etcdtest.T) {
	t.Helper()
	h.stdin.Close()
	h.node.endSSH(t)
	h.node.Shell(t, "setsid /usr/sbin/sshd -D >>/var/log/sshd.log 2>&1 </dev/null &")
	h.node.awaitSSH(t)
}

// endSSH stops the ssh server. Existing connections stay open.
func (n *Node) endSSH(t etcdtest.T) {
	t.Helper()
	n.Shell(t, `pkill -f "$1" || true; for i in {1..600}; do pgrep -f "$1" >/dev/null || exit 0; sleep 0.1; done; exit 1`, `^(sshd: )?/usr/sbin/sshd -D`)
}

func (n *Node) awaitSSH(t etcdtest.T) {
	t.Helper()
	address := n.Address(t)
	err := Eventually(t.Context(), time.Minute, func(ctx context.Context) error {
		r, err := n.Try(ctx, "bash", "-c", "exec 3<>/dev/tcp/"+address+"/22")
		if err == nil && r.Code != 0 {
			err = errors.New(strings.TrimSpace(r.Stderr))
		}
		return err
	})
	if err != nil {
		t.Fatalf("%v", fmt.Errorf("sshd of %s: %w", n.Name, err))
	}
}
