//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/encryptiontest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestNightlyBackup follows docs/backup.md on three nodes that share a directory. ConfigMaps are only encrypted after the
// first backup, so a rebuild needs the keys of the last night.
func TestNightlyBackup(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3})
	r := &reader{scene: s, work: s.Workstation(t, programs())}
	backup := " backup " + strings.Join(r.work.SSH(), " ")
	shared, err := os.MkdirTemp(s.Dir(), "backups") // all nodes see this directory
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, os.RemoveAll(shared)) })
	s.pasteNightly(t, shared)
	key := s.node.Shell(t, "cd /etc/etcd-backup; cat archive-read.key; rm archive-read.key")
	kit.Must(t, os.WriteFile(r.work.Path("archive-read.key"), []byte(key), 0o600))

	kit.Must(t, s.objects.Set(t.Context(), "kept", "last-night"))
	s.encryptConfigMaps(t)
	s.node.Shell(t, `"$@" compact "$("$@" get any -w fields | awk '/^"Revision"/ { print $3 }')"`, lab.Etcdctl()...)
	s.runNightly(t)
	r.work.Must(t, "cp", "-a", shared, "backup")
	t.Log(r.work.Must(t, snapshotx, "status", "backup").Stdout)

	t.Run("ready", func(t *testing.T) {
		t.Log(r.work.Shell(t, "kubectl etcd-restore ready --accept store"+backup).Stdout)
	})
	t.Run("recover", func(t *testing.T) {
		kit.Must(t, s.objects.Set(t.Context(), "kept", "today"))
		for _, n := range s.Nodes() {
			n.SpoilData(t)
		}
		requireRecovered(t, r.recover(t, "kubectl etcd-restore recover"+backup))
		r.requireValue(t, "last-night")
		s.runNightly(t)
	})
	t.Run("rebuild", func(t *testing.T) {
		for _, n := range s.Nodes() {
			n.InstallAnew(t)
		}
		t.Log(r.work.Shell(t, "kubectl etcd-restore rebuild --assert-destroyed cp1,cp2,cp3 --yes"+anyMachine+backup).Stdout)
		s.wait(t, 2*time.Minute)
		requireText(t, s.kubectl(t, "-n", "shop", "get", "configmap", "kept", "-o", "yaml"), "last-night")
		s.requireAlive(t)
		s.runNightly(t)
	})
}

// pasteNightly pastes the block of the page on all nodes, with dir for the backups.
func (s *scene) pasteNightly(t *testing.T, dir string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/backup.md")
	kit.Must(t, err)
	blocks := block.FindAllStringSubmatch(string(page), -1)
	requireEqual(t, "the number of blocks", 1, len(blocks))
	const setting = "DIR=/var/backups/etcd"
	head, tail, found := strings.Cut(blocks[0][2], setting)
	if !found {
		t.Fatalf("the block lacks %s", setting)
	}
	script := "mkdir -p /etc/cron.d\n" + head + "DIR=" + dir + tail // the lab has no cron
	s.node.Shell(t, script)
	key := s.node.Must(t, "cat", "/etc/etcd-backup/archive-write.key")
	for _, n := range s.Nodes()[1:] {
		n.Shell(t, `mkdir -p /etc/etcd-backup; printf %s "$1" >/etc/etcd-backup/archive-write.key`, key)
		n.Shell(t, script)
	}
}

// asCron runs the command in the crontab with the environment that cron would give it.
const asCron = `tab=/etc/cron.d/etcd-backup
job=$(sed -n 's/.* root //p' $tab)
exec env -i HOME=/root LOGNAME=root SHELL=/bin/sh PATH=/usr/bin:/bin $(grep '^[A-Z]*=' $tab) /bin/sh -c "${job:?}"`

// runNightly runs the job on all nodes simultaneously. It must succeed, and print nothing.
func (s *scene) runNightly(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var jobs sync.WaitGroup
	for _, n := range s.Nodes() {
		jobs.Go(func() {
			r, err := n.Try(ctx, "sh", "-euc", asCron)
			if err != nil || r.Code != done || r.Stdout+r.Stderr != "" {
				t.Errorf("the job on %s: %v, %+v", n.Name, err, r)
			}
		})
	}
	jobs.Wait()
}

// encryptConfigMaps restarts all API servers with a key, and writes all ConfigMaps again.
func (s *scene) encryptConfigMaps(t *testing.T) {
	t.Helper()
	config := encryptiontest.Config("secrets, configmaps", encryptiontest.Provider("aescbc", encryptiontest.NewKey("one", 32)), "identity: {}")
	for _, n := range s.Nodes() {
		(&encrypter{scene: &scene{node: n}}).configure(t, "nightly", config)
	}
	await := func(n *lab.Node, script string) {
		s.eventually(t, func(ctx context.Context) error {
			r, err := n.Try(ctx, "sh", "-euc", `k="kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 20s"; `+script)
			if err == nil && r.Code != done {
				return fmt.Errorf("%s on %s: %+v", script, n.Name, r)
			}
			return err
		})
	}
	for _, n := range s.Nodes() {
		await(n, "pgrep -ax kube-apiserver | grep -q encryption-provider-config")
		await(n, "$k get --raw /readyz --server https://"+n.Address(t)+":6443")
		await(n, "$k -n kube-system get pod kube-apiserver-"+n.Name+" -o yaml | grep -q encryption-provider-config")
	}
	await(s.node, "$k annotate configmaps --all --all-namespaces --overwrite written=again")
	requireText(t, s.node.Must(t, lab.Etcdctl("get", "/registry/configmaps/kube-system/kubeadm-config")...), "k8s:enc:aescbc:")
}
