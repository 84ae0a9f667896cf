//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The README's command for a scheduled backup, and its directory.
const (
	backupDir      = "/var/backups/etcd"
	scheduleBackup = program + "archive install " + backupDir + " --keep 14d --keep-pki"
)

// awaitArchived waits until the archive of a node has all changes so far.
func (s *scheduler) awaitArchived(t *testing.T, n *lab.Node) {
	t.Helper()
	revision := revisionAt(t, n)
	s.eventually(t, func(context.Context) error {
		var status struct{ Revision int64 }
		text := n.Must(t, "curl", "-s", "--noproxy", "*", "http://127.0.0.1:9379/status")
		if err := json.Unmarshal([]byte(text), &status); err != nil || status.Revision < revision {
			return fmt.Errorf("%s has not archived revision %d: %s", n.Name, revision, text)
		}
		return nil
	})
}

// sshNow returns the flags for nodes, with the host keys that they have now.
func (s *scheduler) sshNow(t *testing.T, nodes ...*lab.Node) string {
	t.Helper()
	return " " + strings.Join(s.Workstation(t, nil).SSH(nodes...), " ")
}

// TestArchiveOnEachNode follows docs/backup.md on three nodes without a shared directory, and then loses two of them.
func TestArchiveOnEachNode(t *testing.T) {
	s := newScheduler(t, lab.Options{Nodes: 3})
	last := s.Node(3)
	overLast := " " + strings.Join(s.work.SSH(last), " ")
	kubectl := func(t *testing.T, line string) string {
		t.Helper()
		return last.Must(t, append([]string{"kubectl", kubeconfig}, strings.Fields(line)...)...)
	}

	step(t, "only some nodes share it", func(t *testing.T) {
		const partly = "/var/lib/backups"
		shared, err := os.MkdirTemp(s.Dir(), "backups") // all nodes see this directory
		kit.Must(t, err)
		t.Cleanup(func() { kit.Must(t, os.Remove(shared)) }) // it fails if the command has left a file
		for _, n := range s.Nodes()[:2] {
			n.Must(t, "ln", "-s", shared, partly)
		}
		s.enter(t, program+"archive install "+partly+" --yes", refused, "only some control-plane nodes share it", "cannot read a file that cp3 has written")
		last.Must(t, "test", "!", "-e", partly)
	})
	step(t, "install", func(t *testing.T) {
		s.enter(t, scheduleBackup, usage, "each keeps a complete archive on its own disk", "Survives:", "--yes")
		s.requireNothingInstalled(t)
		s.enter(t, scheduleBackup+" --yes", done, "on each of 3 control-plane nodes", "archive copy cp1:"+backupDir)
		s.enter(t, program+"archive install -o json", done, `"changed": false`)
	})
	step(t, "each node prunes", func(t *testing.T) {
		for _, n := range s.Nodes() {
			kubectl(t, "-n kube-system create job "+n.Name+" --from=cronjob/prune-etcd-archive-"+n.Name)
		}
		kubectl(t, "-n kube-system wait job --all --for=condition=Complete --timeout=90s")
		for _, n := range s.Nodes() {
			requireEqual(t, "the node of the job", n.Name, strings.TrimSpace(kubectl(t, "-n kube-system get pods -l job-name="+n.Name+" -o jsonpath={.items[0].spec.nodeName}")))
		}
	})
	step(t, "commands find the archives", func(t *testing.T) {
		const using = "one of 3 archives on the nodes"
		for _, line := range []string{"create namespace till", "-n till create configmap kept", "-n till create configmap lost"} {
			kubectl(t, line)
		}
		s.enter(t, program+"archive drill", done, using, "can be restored")
		kubectl(t, "-n till delete configmap lost")
		for _, n := range s.Nodes() {
			s.awaitArchived(t, n)
		}

		s.enter(t, program+"archive status", done, "used without a URL", "cp1:"+backupDir, "cp2:"+backupDir, "cp3:"+backupDir, "on 3 nodes")
		s.enter(t, program+"log -n till", done, using, "lost")
		s.enter(t, program+"undo configmaps/lost -n till --yes", done, using)
		kubectl(t, "-n till get configmap lost")
	})
	step(t, "a copy has one source", func(t *testing.T) {
		s.enter(t, program+"archive copy cp2:"+backupDir+" etcd-backup", done)
		s.enter(t, program+"archive copy etcd-backup", done, "using cp2:"+backupDir)
		s.enter(t, program+"archive copy cp1:"+backupDir+" etcd-backup", refused, "another archive")
	})
	step(t, "two nodes are lost with their disks", func(t *testing.T) {
		moment := time.Now().UTC().Format(time.RFC3339Nano)
		kubectl(t, "-n till delete configmap kept")
		s.awaitArchived(t, last)
		s.informer.Close() // it would watch a cluster without a quorum
		s.Replace(t, 11, s.Node(1), s.Node(2))

		s.enter(t, program+"restore cp3:"+backupDir+"@"+moment+" --exclude-node cp1,cp2 --assert-destroyed cp1,cp2 --yes"+overLast, done)
		kubectl(t, "-n till get configmap kept")
	})
	step(t, "a new node gets an archive", func(t *testing.T) {
		kubectl(t, "delete node cp1 cp2")
		join := joinCommand(t, last)
		s.Node(1).Must(t, append(strings.Fields(join), "--ignore-preflight-errors=all")...)

		status := s.enter(t, program+"archive status", 4, "NOT ARCHIVING on cp1")
		s.enter(t, pasted(t, status.Stdout, "archive install")+" --yes", done, "created "+backupDir+" on cp1", "on each of 2")
		requireEqual(t, "the CronJobs", "cronjob.batch/prune-etcd-archive-cp1 cronjob.batch/prune-etcd-archive-cp3",
			unwrapped(kubectl(t, "-n kube-system get cronjobs -o name")))
		s.enter(t, program+"archive drill cp1:"+backupDir, done, "can be restored")
		s.enter(t, program+"log -n till", done, "using cp3:"+backupDir)
	})
	step(t, "recover finds the archives", func(t *testing.T) {
		s.Node(1).SpoilData(t)
		last.SpoilData(t)
		command := program + "recover" + s.sshNow(t, s.Node(1), last)
		var planned struct {
			Remedies []struct{ Source struct{ Name string } }
		}
		kit.Must(t, json.Unmarshal([]byte(s.enter(t, command+" --dry-run -o json", done).Stdout), &planned))

		chosen, spare := s.Node(1), last
		if planned.Remedies[0].Source.Name == "cp3:"+backupDir {
			chosen, spare = spare, chosen
		}
		requireEqual(t, "the source", chosen.Name+":"+backupDir, planned.Remedies[0].Source.Name)

		chosen.Shell(t, `for f in "$1"/2*/*/snapshot; do dd if=/dev/zero of="$f" bs=1k seek=4 count=4 conv=notrunc; done`, backupDir)
		s.work.Must(t, "rm", "-r", ".cache") // it has the intact snapshot, from the dry run
		r := (&reader{scene: s.scene, work: s.work}).recover(t, command)
		requireCode(t, done, r)
		requireText(t, r.Stderr+r.Stdout, spare.Name+":"+backupDir+", at revision", "Recovered: ")
		kubectl(t, "-n till get configmap kept")
	})
}

// joinCommand returns the command that joins a control-plane node to the cluster of n. kubeadm gets a version, so that it does
// not ask the internet for the latest one.
func joinCommand(t *testing.T, n *lab.Node) string {
	t.Helper()
	uploaded := strings.Fields(n.Shell(t, `printf 'apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: %s\n' "$(kubeadm version -o short)" >/root/version.yaml
		kubeadm init phase upload-certs --upload-certs --config /root/version.yaml`))
	return n.Must(t, "kubeadm", "token", "create", "--print-join-command", "--certificate-key", uploaded[len(uploaded)-1])
}

// TestArchiveSurvivesItsUse restores a snapshot from before the scheduled backup, and rebuilds the node from its copy.
func TestArchiveSurvivesItsUse(t *testing.T) {
	s := newScheduler(t, lab.Options{})
	s.enter(t, program+"save before.db", done)
	daily := pasted(t, s.enter(t, scheduleBackup+" --yes", done).Stdout, "archive copy")

	step(t, "restore", func(t *testing.T) {
		s.enter(t, program+"restore before.db", usage, "removes the scheduled backup to "+backupDir)
		r := s.enter(t, program+"restore before.db --yes", done)
		again := pasted(t, r.Stdout, "archive install")
		requireText(t, again, "--keep 14d", "--keep-pki")
		s.enter(t, again, done)
		s.kubectl(t, "-n", "kube-system", "get", "cronjob", "prune-etcd-archive")
	})
	step(t, "rebuild", func(t *testing.T) {
		s.awaitArchived(t, s.node)
		s.enter(t, daily, done)
		s.informer.Close() // the cluster that it watches is about to be destroyed
		s.Replace(t, 11, s.node)

		r := s.enter(t, program+"rebuild etcd-backup --assert-destroyed cp1 --yes "+anyMachine+s.sshNow(t), done, "continue it")
		s.enter(t, pasted(t, r.Stdout, "archive install"), done)
		s.enter(t, daily, done, "Copied 1 snapshot")
		s.enter(t, program+"archive drill etcd-backup", done, "can be restored")
	})
}
