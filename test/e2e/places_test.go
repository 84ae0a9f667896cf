//go:build e2e

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

const waitBoot = 2 * time.Minute // timeout for an API server after a reboot

// If the data directory is a mount point, the new directory is inside it, and so on the same disk. If that disk
// becomes full while the directory is written, the run is rolled back.
func TestMountPoint(t *testing.T) {
	s := setUp(t, lab.Options{})
	s.node.OwnDisk(t, "700M")
	s.wait(t, waitBoot)
	s.save(t)
	step(t, "the disk becomes full", func(t *testing.T) {
		r := s.node.RunHeld(t, "intent:stage/data", func() { s.node.FillDisk(t, s.DataDir(), 128<<10) }, node(restore()...)...)
		requireCode(t, rolledBack, r)
		s.node.Room(t, s.DataDir())
		s.requireOld(t)
		s.requireFinished(t, "rolled back")
	})
	requireCode(t, done, s.run(t, restore()...))
	s.requireRestored(t)
	dir := s.requireMoved(t)
	if !strings.HasPrefix(dir, s.DataDir()+"/") {
		t.Errorf("the data is in %s, not on the disk that is mounted at %s", dir, s.DataDir())
	}
	s.requireKubeadm(t, dir)
}

func TestCustomDataDir(t *testing.T) {
	s := setUp(t, lab.Options{DataDir: "/var/lib/storage/etcd/data"})
	s.save(t)
	requireCode(t, done, s.run(t, restore()...))
	s.requireRestored(t)
	dir := s.requireMoved(t)
	if !strings.HasPrefix(dir, "/var/lib/storage/etcd/") {
		t.Errorf("the data is in %s", dir)
	}
	s.requireKubeadm(t, dir)
}

// With the mode swap, the directories exchange their names, and no manifest changes. Otherwise a restore preserves
// all manual changes in a manifest, byte for byte.
func TestDisguisedManifest(t *testing.T) {
	s := setUp(t, lab.Options{})
	s.node.EditManifest(t, "etcd.yaml", lab.Comment) // the kubelet does not restart the pod, because its meaning is unchanged
	step(t, "swap", func(t *testing.T) {
		s.save(t)
		requireCode(t, done, s.run(t, restore("--data-dir-mode=swap")...))
		s.requireRestored(t)
		s.requireManifests(t)
		s.requireKubeadm(t, s.DataDir())
	})
	step(t, "comments and CRLF", func(t *testing.T) {
		s.node.EditManifest(t, "etcd.yaml", lab.CRLF)
		s.save(t)
		requireCode(t, done, s.run(t, restore()...))
		s.requireRestored(t)
		s.requireMoved(t)
	})
}
