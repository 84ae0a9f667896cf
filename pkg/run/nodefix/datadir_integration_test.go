//go:build integration

package nodefix

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/collect"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// withData returns the files of a stopped member in a cluster of this size.
func withData(t *testing.T, size int) *nodetest.Node {
	t.Helper()
	files := nodetest.New(t)
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: size})
	files.Host(t, c, c.Members[0])
	c.Start(t)
	_, err := c.Client(t).Put(t.Context(), "/registry/a", "value")
	kit.Must(t, err)
	c.Stop(t)
	return files
}

// editedEtcd returns the etcd of a node's manifest after a replacement in its text.
func editedEtcd(t *testing.T, n *Node, old, by string) node.Etcd {
	t.Helper()
	m, err := staticpod.Parse([]byte(strings.ReplaceAll(string(n.Etcd.File.Manifest.Bytes()), old, by)))
	kit.Must(t, err)
	return node.EtcdOf(staticpod.File{Manifest: m})
}

// Only a member without peers may switch to another directory when a stray manifest is moved.
func TestStrayWithOtherData(t *testing.T) {
	t.Parallel()
	for size, refusal := range map[int]string{1: "", 2: "/var/lib/other"} {
		files := withData(t, size)
		kit.Must(t, os.CopyFS(files.Path("/var/lib/other"), os.DirFS(files.Path(nodesetup.DefaultDataDir))))
		n := onlyMember(t, files)

		_, err := n.checkRemaining(t.Context(), editedEtcd(t, n, nodesetup.DefaultDataDir, "/var/lib/other"), n.Etcd)
		checkRefusal(t, fmt.Sprint(size, " members"), err, refusal)
	}
}

func TestIntactDataRefusals(t *testing.T) {
	t.Parallel()
	files := withData(t, 1)

	t.Run("version", func(t *testing.T) {
		n := onlyMember(t, files)
		for image, refusal := range map[string]string{"etcd:3.7.": "", "etcd:3.6.": "etcd 3.6", "etcd:3.8.": "etcd 3.8"} {
			checkRefusal(t, image, n.checkEtcd(t.Context(), editedEtcd(t, n, "etcd:3.7.", image), nil), refusal)
		}
	})

	t.Run("replaced by a run", func(t *testing.T) {
		n := onlyMember(t, files)
		for replaced, refusal := range map[bool]string{false: "", true: "before a restore"} {
			n.Data.Found = []node.Found{{Path: nodesetup.DefaultDataDir, Replaced: replaced}}
			_, err := n.dataOf(t.Context(), n.Etcd)
			checkRefusal(t, fmt.Sprint("replaced: ", replaced), err, refusal)
		}
	})

	t.Run("unit with a script", func(t *testing.T) {
		const id, old, program = "20261121T120000Z-4f2a", "/var/lib/before", "/opt/etcd/etcd"
		files.Write(t, "/etc/systemd/system/etcd.service", "[Service]\nExecStart="+program+" --data-dir="+old+"\n")
		kit.Must(t, barrier.Path{Dir: files.Path(old), Run: id}.Put(durable.FS{}))
		n := onlyMember(t, files)
		n.Etcd.Unit = "etcd.service"
		n.Data.Dir = node.Directory{Path: old, Local: files.Path(old)}
		plan := fmt.Appendf(nil, `{"ID": %q, "Node": {"OldDataDir": %q, "NewDataDir": %q}}`, id, old, nodesetup.DefaultDataDir)
		n.Runs.Runs = []journal.Summary{{State: journal.State{Committed: true}, Plan: plan}}
		n.Report = new(collect.NewReport(n.Facts, nil))

		for text, refusal := range map[string]string{"\x7fELF": "", "#!/bin/sh\n": "mount the directory"} {
			files.Write(t, program, text)
			_, err := planOf(t, n, decision.SetDataDir{})
			checkRefusal(t, text, err, refusal)
		}
	})
}
