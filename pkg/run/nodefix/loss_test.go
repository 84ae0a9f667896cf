//go:build integration

package nodefix

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

const (
	etcdManifest = "/etc/kubernetes/manifests/etcd.yaml"
	restoredDir  = "/var/lib/etcd-restored"
)

// restoredByHand returns a node whose stopped etcd has written some keys since the snapshot in restoredDir, and etcd's manifest.
func restoredByHand(t *testing.T, laterWrites int) (n *nodetest.Node, manifest string) {
	t.Helper()
	n = nodetest.New(t)
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	m := c.Members[0]
	n.Host(t, c, m)
	runAndWrite := func(keys int) {
		c.Start(t)
		client := c.Client(t)
		for i := range keys {
			_, err := client.Put(t.Context(), fmt.Sprint("/registry/", i), "value")
			kit.Must(t, err)
		}
		c.Stop(t)
	}

	runAndWrite(5)
	restore := exec.CommandContext(t.Context(), etcdtest.Binary(t, etcdtest.V37, "etcdutl"), "snapshot", "restore", datadir.DBPath(m.DataDir), "--skip-hash-check",
		"--data-dir", n.Path(restoredDir), "--name", m.Name, "--initial-cluster", c.InitialCluster(), "--initial-advertise-peer-urls", m.PeerURL)
	if out, err := restore.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if laterWrites > 0 {
		runAndWrite(laterWrites)
	}

	text, err := os.ReadFile(n.Path(etcdManifest))
	kit.Must(t, err)
	return n, string(text)
}

func inspect(t *testing.T, n *nodetest.Node) *Node {
	t.Helper()
	config := node.Config{Root: n.Node, Runs: "/var/lib/etcd-restore", Timeout: 10 * time.Second, CheckData: true}
	inspected := NewNode(node.Look(t.Context(), config), n.Node, "")
	inspected.Report.Root = true
	return inspected
}

// Each way to start etcd with a snapshot that was restored by hand needs the risk Loss, but only if there are later writes.
func TestOlderDataNeedsConsent(t *testing.T) {
	t.Parallel()
	for _, laterWrites := range []int{0, 3} {
		n, original := restoredByHand(t, laterWrites)
		switched := strings.ReplaceAll(original, "/var/lib/etcd", restoredDir)
		for _, tc := range []struct {
			action         decision.Action
			manifest, copy string
		}{
			{decision.SetDataDir{}, strings.Replace(original, "--data-dir=/var/lib/etcd", "--data-dir="+restoredDir, 1), ""},
			{decision.SetFlag{Component: "etcd", Name: "force-new-cluster"}, strings.Replace(switched, "- etcd\n", "- etcd\n    - --force-new-cluster\n", 1), ""},
			{decision.MoveStray{File: "etcd.yaml.bak"}, switched, original},
		} {
			n.Write(t, etcdManifest, tc.manifest)
			if tc.copy != "" {
				n.Write(t, etcdManifest+".bak", tc.copy)
			}

			inspected := inspect(t, n)
			p := inspected.Preview(t.Context(), Task{Do: tc.action})
			loses := laterWrites > 0
			if p.Error != "" || slices.Contains(p.Risks, Loss) != loses || strings.Contains(p.Loses, "/var/lib/etcd (revision") != loses {
				t.Fatalf("%T with %d later writes: %+v", tc.action, laterWrites, p)
			}
			if !loses {
				continue
			}
			if _, err := inspected.Do(t.Context(), Task{Do: tc.action, Digest: p.Digest}); !errors.Is(err, ErrRefused) {
				t.Errorf("%T without consent: %v", tc.action, err)
			}
		}
	}
}

// The directory that etcd has used looks empty while its disk is not mounted, so the other directory is not the only data.
func TestNoOtherDirectoryWithoutDisk(t *testing.T) {
	t.Parallel()
	n, original := restoredByHand(t, 0)
	kit.Must(t, os.RemoveAll(n.Path("/var/lib/etcd/member")))
	n.Write(t, "/etc/fstab", "/dev/sdb1 /var/lib/etcd ext4 noauto 0 0\n")
	switched := strings.ReplaceAll(original, "/var/lib/etcd", restoredDir)
	requireRefused := func(a decision.Action) {
		t.Helper()
		if p := inspect(t, n).Preview(t.Context(), Task{Do: a}); !strings.Contains(p.Error, "/var/lib/etcd is not mounted") {
			t.Errorf("%T: %+v", a, p)
		}
	}

	n.Write(t, etcdManifest, strings.Replace(original, "--data-dir=/var/lib/etcd", "--data-dir="+restoredDir, 1))
	requireRefused(decision.SetDataDir{})

	n.Write(t, etcdManifest, switched)
	n.Write(t, etcdManifest+".bak", original)
	requireRefused(decision.MoveStray{File: "etcd.yaml.bak"})

	kit.Must(t, os.Remove(n.Path(etcdManifest)), os.Remove(n.Path(etcdManifest+".bak")))
	n.Write(t, "/root/etcd.yaml", original)
	n.Write(t, "/root/etcd-restored.yaml", switched)
	requireRefused(decision.RestoreManifest{Component: "etcd"})
}
