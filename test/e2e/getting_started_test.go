//go:build e2e

package e2e

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestGettingStarted runs the numbered steps of docs/getting-started.md on three nodes that refuse a login as root. Where
// a command would ask for a confirmation, the test adds --yes.
func TestGettingStarted(t *testing.T) {
	s := newScheduler(t, lab.Options{Nodes: 3})
	for _, n := range s.Nodes() {
		replaceRootLogin(t, n)
	}
	setup := "set -e; export ETCD_RESTORE_SSH_CONFIG=" + s.work.Path("ssh_config") + "\n"
	run := func(t *testing.T, commands string, texts ...string) {
		t.Helper()
		s.enter(t, setup+commands, done, texts...)
	}

	step(t, "connect", func(t *testing.T) {
		blocks := gettingStartedBlocks(t, "1. Connect to the nodes", 1)
		s.enter(t, "ssh -F ssh_config -o BatchMode=yes root@cp1 true", 255, "Permission denied")
		run(t, blocks[0], "3 of 3 members healthy")
		run(t, program+"hosts", "admin@cp1", "admin@cp2", "admin@cp3", "--ssh-sudo")
	})
	step(t, "backup", func(t *testing.T) {
		blocks := gettingStartedBlocks(t, "2. Schedule the backup", 2)
		run(t, blocks[0]+" --yes", "on each of 3 control-plane nodes")
		s.work.Must(t, "test", "-s", "archive-read.key")
		run(t, blocks[1], "The copy ends at revision")
		s.work.Must(t, "test", "-d", "etcd-backup/pki")
	})
	heartbeatURL, calls := startHeartbeatMonitor(t, s.Address(t, 1))
	step(t, "monitor", func(t *testing.T) {
		const example = "https://monitor.example.com/ping/TOKEN"
		blocks := gettingStartedBlocks(t, "3. Monitor it", 1)
		requireEqual(t, "the page has the example URL", true, strings.Contains(blocks[0], example))
		run(t, strings.ReplaceAll(blocks[0], example, heartbeatURL), "cp1:"+backupDir, "cp2:"+backupDir, "cp3:"+backupDir)
		s.eventually(t, func(context.Context) error {
			if calls.Load() == 0 {
				return errors.New("no archiver has called the monitor")
			}
			return nil
		})
	})
	step(t, "restore test", func(t *testing.T) {
		blocks := gettingStartedBlocks(t, "4. Test a restore", 2)
		run(t, blocks[0], "The data of this revision can be restored")
		run(t, blocks[1], "All machines lost") // exit code 0 means that all answers are yes
	})
	step(t, "deleted namespace", func(t *testing.T) {
		blocks := gettingStartedBlocks(t, "5. Bring back a deleted namespace", 3)
		run(t, blocks[0])
		for _, n := range s.Nodes() {
			s.awaitArchived(t, n)
		}
		run(t, blocks[1], "settings")
		s.enter(t, "kubectl get namespace demo", 1, "not found") // the preview has created nothing
		run(t, blocks[2], "color: blue")
	})
	step(t, "lost quorum", func(t *testing.T) {
		blocks := gettingStartedBlocks(t, "6. Recover from a lost quorum", 2)
		run(t, "kubectl -n demo create configmap last-write")
		s.node.Must(t, lab.Etcdctl("get", "any")...) // the first member has applied that write
		s.Node(2).SpoilData(t)
		s.Node(3).SpoilData(t)
		s.eventually(t, func(context.Context) error {
			if r := s.work.Run(t, "sh", "-c", setup+program+"status"); !strings.Contains(r.Stdout, "quorum lost") {
				return errors.New(r.Stdout + r.Stderr)
			}
			return nil
		})

		s.enter(t, setup+blocks[0]+" --yes", refused, "Risk:", "--accept") // --yes alone accepts no risk
		requireRecovered(t, (&reader{scene: s.scene, work: s.work, keys: setup}).recover(t, blocks[0]))
		s.eventually(t, func(context.Context) error {
			if r := s.work.Run(t, "sh", "-c", setup+blocks[1]); r.Code != done || !strings.Contains(r.Stdout, "color: blue") {
				return errors.New(r.Stdout + r.Stderr)
			}
			return nil
		})
		run(t, "kubectl -n demo get configmap last-write")
		run(t, program+"status", "3 of 3 members healthy")
		for _, n := range s.Nodes() {
			s.awaitArchived(t, n)
		}
	})
}

// gettingStartedBlocks returns the sh blocks in a section of docs/getting-started.md, which must have that many.
func gettingStartedBlocks(t *testing.T, heading string, count int) (blocks []string) {
	t.Helper()
	for _, match := range block.FindAllStringSubmatch(readRunbook(t, "../getting-started.md#"+heading), -1) {
		blocks = append(blocks, strings.TrimSpace(match[2]))
	}
	requireEqual(t, "the number of blocks in "+heading, count, len(blocks))
	return blocks
}

// replaceRootLogin adds the user admin, who may use sudo, to a node, and locks root's account, so that sshd refuses it.
// The lab's sshd reads the authorized keys of all users from /root, with the permissions of the user who logs in. The home
// directory is below /var/lib, because the nodes share /home with this machine.
func replaceRootLogin(t *testing.T, n *lab.Node) {
	t.Helper()
	n.Shell(t, `useradd --create-home --home-dir /var/lib/admin --shell /bin/bash --password '*' admin
		echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
		chmod 440 /etc/sudoers.d/admin
		chmod 711 /root /root/.ssh
		chmod 644 /root/.ssh/authorized_keys
		usermod --password '!' root`)
}

// startHeartbeatMonitor starts a server at an address of this machine. It returns its URL and the number of its requests.
func startHeartbeatMonitor(t *testing.T, address string) (string, *atomic.Int64) {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(address, "0"))
	kit.Must(t, err)
	calls := new(atomic.Int64)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	kit.Must(t, server.Listener.Close())
	server.Listener = listener
	server.Start()
	t.Cleanup(server.Close)
	return server.URL + "/ping", calls
}
