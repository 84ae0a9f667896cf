//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// scheduler is a user who has only the plugin, as after an installation by krew.
type scheduler struct {
	*scene
	work *lab.Workstation
}

func newScheduler(t *testing.T, o lab.Options) *scheduler {
	t.Helper()
	s := setUp(t, o)
	tools := programs()
	delete(tools, snapshotx)
	tools["etcd"] = etcdtest.Binary(t, etcdtest.V37, "etcd") // for archive drill
	return &scheduler{s, s.Workstation(t, tools)}
}

// enter runs a command line, checks its exit code and its text, and returns its result.
func (s *scheduler) enter(t *testing.T, line string, code int, texts ...string) lab.Result {
	t.Helper()
	r := s.work.Run(t, "sh", "-c", line)
	t.Logf("$ %s    # %.0f s\n%s%s", line, r.Took.Seconds(), r.Stderr, r.Stdout)
	requireCode(t, code, r)
	requireText(t, r.Stderr+r.Stdout, texts...)
	return r
}

// requireNothingInstalled checks that there are no archivers, no keys and no program for them.
func (s *scheduler) requireNothingInstalled(t *testing.T) {
	t.Helper()
	if left := s.kubectl(t, "-n", "kube-system", "get", "daemonsets,cronjobs,secrets", "-o", "name"); strings.Contains(left, "etcd-archive") {
		t.Errorf("the cluster has\n%s", left)
	}
	s.work.Must(t, "test", "!", "-e", "archive-read.key")
	s.node.Must(t, "test", "!", "-e", "/var/lib/etcd-restore/archiver")
}

// awaitStatus waits until archive status prints a text.
func (s *scheduler) awaitStatus(t *testing.T, want string) {
	t.Helper()
	s.eventually(t, func(context.Context) error {
		text := s.work.Run(t, plugin, "archive", "status").Stdout
		if !strings.Contains(unwrapped(text), want) {
			return fmt.Errorf("%q is missing:\n%s", want, text)
		}
		return nil
	})
}

// TestArchiveDirectory follows docs/backup.md on one node, with a directory that the workstation does not have.
func TestArchiveDirectory(t *testing.T) {
	s := newScheduler(t, lab.Options{})
	const dir = "/var/backups/etcd"
	const install = program + "archive install "

	step(t, "mistakes", func(t *testing.T) {
		s.enter(t, install+"backups", usage, "absolute path")
		s.enter(t, install+"/var/lib/etcd/backups --yes", refused, "reserved for etcd's data")
		s.enter(t, install+"/etc/kubernetes", refused, "access to the CA keys")
		s.enter(t, install+"/dev/shm/backups --yes", refused, "in memory")
		s.enter(t, install+"/var/lib/typo/etcd --yes", usage, "neither does /var/lib/typo", "mkdir -p")
		s.enter(t, install+dir, usage, "does not exist on cp1", install+dir+" --yes")
		s.node.Must(t, "test", "!", "-e", dir, "-a", "!", "-e", "/var/lib/typo")
		s.requireNothingInstalled(t)
		s.enter(t, program+"archive status", 1, install+dir+" --keep 14d --keep-pki")
	})

	var copyCommand string
	step(t, "yes does not store the CAs", func(t *testing.T) {
		r := s.enter(t, install+dir+" --keep 14d --yes", done, "created "+dir, "lost with cp1", "archive keep-pki "+dir)
		if strings.Contains(r.Stderr, "warning") || !strings.HasSuffix(r.Stdout, s.work.Path("archive-read.key")+"\n") {
			t.Error("there is a warning, or the output does not end with the key")
		}
		s.node.Must(t, "test", "!", "-e", dir+"/pki")
		copyCommand = pasted(t, r.Stdout, "archive copy")
		requireText(t, copyCommand, "--keep 14d")
		s.work.Must(t, "test", "!", "-e", dir)
	})
	step(t, "a terminal offers them", func(t *testing.T) {
		p := s.work.StartOnTerminal(t, install+dir)
		p.Until(t, "Back them up, too? [y/N]")
		p.Enter(t, "y")
		r := p.Wait(t)
		requireCode(t, done, r)
		requireText(t, lastScreen(t, r.Stdout), "backed up, ")
		s.awaitStatus(t, "certificates and keys were backed up")
	})
	step(t, "the CAs change", func(t *testing.T) {
		s.enter(t, install+dir+" --keep-pki=false", done)
		s.node.Shell(t, "echo >>/etc/kubernetes/pki/front-proxy-ca.key")
		status := s.enter(t, program+"archive status", done, "have changed")
		ready := s.work.Run(t, plugin, "ready")
		t.Log(ready.Stderr, ready.Stdout)
		for _, text := range []string{status.Stdout, ready.Stdout} {
			s.enter(t, pasted(t, text, "archive keep-pki")+" --yes", done, "front-proxy-ca.key")
		}
		s.enter(t, install+"cp1:"+dir+" --keep-pki", done, "store them again when they change")
	})
	step(t, "the copy has everything", func(t *testing.T) {
		s.enter(t, copyCommand, done, "Copied 1 snapshot")
		s.enter(t, program+"archive copy etcd-backup", done, "The copy ends at revision")
		s.enter(t, copyCommand, done, "The copy ends at revision")
		s.enter(t, program+"archive get-pki etcd-backup pki", done)
		key, err := os.ReadFile(s.work.Path("pki/cp1/etc/kubernetes/pki/front-proxy-ca.key"))
		kit.Must(t, err)
		requireEqual(t, "the key in the copy", strings.TrimSpace(s.node.Must(t, "cat", "/etc/kubernetes/pki/front-proxy-ca.key")), strings.TrimSpace(string(key)))
	})
	step(t, "printed commands read the node's directory", func(t *testing.T) {
		status := s.enter(t, program+"archive status", done)
		if strings.Contains(status.Stdout, "verify") {
			t.Error("archive status names a command that the plugin does not have")
		}
		s.enter(t, pasted(t, status.Stdout, "archive drill"), done, "cp1:"+dir, "can be restored")
		s.enter(t, program+"archive drill", done, "cp1:"+dir, "can be restored")
		s.enter(t, program+"log cp1:"+dir+" -n kube-system", done)
		s.enter(t, program+"ls cp1:"+dir+" namespaces", done, "kube-system")
		s.enter(t, program+"archive prune cp1:"+dir+" --keep 14d", done, "Nothing is outdated")
	})
	step(t, "ready counts only the copy", func(t *testing.T) {
		const unprepared = 4 // an exit code: there is no ssh access
		r := s.enter(t, program+"ready", unprepared, "a restore test passed", "All machines lost: NO", "Backup storage lost: NO")
		s.enter(t, pasted(t, r.Stdout, "archive copy"), done, "The copy ends at revision")
		s.enter(t, pasted(t, r.Stdout, "ready --copy"), unprepared, "Backup storage lost: yes", "elsewhere yes")

		page := s.enter(t, program+"ready -o markdown", unprepared, "restore cp1:"+dir, "rebuild etcd-backup")
		s.enter(t, "TIME=now OBJECT=namespaces/default; "+pasted(t, page.Stdout, "undo cp1:"), done)
	})
	step(t, "restore", func(t *testing.T) {
		var revision int64
		s.saveWith(t, func() { revision = s.revision(t) })
		source := fmt.Sprintf("cp1:%s@rev:%d", dir, revision)
		s.eventually(t, func(context.Context) error {
			if r := s.work.Run(t, plugin, "plan", source); r.Code != done {
				return fmt.Errorf("%s is not archived yet: %s", source, r.Stderr)
			}
			return nil
		})
		s.enter(t, program+"archive status", done, dir)
		s.enter(t, program+"restore "+source+" --yes", done)
		s.requireRestored(t)
	})
	step(t, "the key is lost", func(t *testing.T) {
		s.enter(t, program+"archive remove --yes && rm archive-*.key", done)
		s.enter(t, install+dir, usage, "its key was not found")
		s.requireNothingInstalled(t)
	})
}

// TestArchiveSharedDirectory checks that three nodes have one archive in a directory that they share.
func TestArchiveSharedDirectory(t *testing.T) {
	s := newScheduler(t, lab.Options{Nodes: 3})
	const install = program + "archive install "

	parent, err := os.MkdirTemp(s.Dir(), "backups") // all nodes see this directory
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, os.RemoveAll(parent)) })
	shared := filepath.Join(parent, "etcd")
	s.enter(t, install+shared+" "+strings.Join(s.work.SSH(s.node), " "), refused, "whether all 3 control-plane nodes share it")
	s.requireNothingInstalled(t)

	r := s.enter(t, install+shared+" --keep 14d --keep-pki --yes "+strings.Join(s.work.SSH(), " "), done, "from 3 control-plane nodes", "of cp1, cp2 and cp3")
	if marks, _ := filepath.Glob(shared + "/mark-*"); len(marks) > 0 || strings.Contains(r.Stdout, "lost with") {
		t.Errorf("%q are left, or the backup is said to be on one node", marks)
	}
	s.enter(t, program+"archive remove --yes", done)
}

// TestArchiveUnmountedDisk archives to a mount point, and starts the pod while the disk is missing.
func TestArchiveUnmountedDisk(t *testing.T) {
	s := newScheduler(t, lab.Options{})
	const mount = "mount --bind /var/lib/disk " + backupDir
	s.node.Shell(t, "mkdir /var/lib/disk "+backupDir+" && "+mount)
	s.enter(t, scheduleBackup+" --yes", done)

	s.node.Must(t, "umount", backupDir)
	s.kubectl(t, "-n", "kube-system", "delete", "pods", "-l", "app.kubernetes.io/name=etcd-archive")
	s.eventually(t, func(context.Context) error {
		if pods := s.kubectl(t, "-n", "kube-system", "get", "pods", "-o", "json"); !strings.Contains(pods, "a disk is not mounted") {
			return errors.New("no container has ended because of the disk")
		}
		return nil
	})
	s.enter(t, program+"archive status", 4, "NOT ARCHIVING", "cp1: a disk is not mounted", "mount that disk again")
	s.enter(t, scheduleBackup+" --yes", refused, "a disk is not mounted")
	requireEqual(t, "the files below the mount point", "", strings.TrimSpace(s.node.Must(t, "ls", "-A", backupDir)))

	s.node.Shell(t, mount+" && echo >>/etc/kubernetes/pki/front-proxy-ca.key")
	s.awaitStatus(t, "certificates and keys were backed up")
	if status := s.enter(t, program+"archive status", done); strings.Contains(status.Stdout, "Loss:") {
		t.Error("archive status reports a loss")
	}
}
