//go:build integration

package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// stoppedMember returns a member with keys.
func stoppedMember(t *testing.T) *etcdtest.Member {
	t.Helper()
	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37})
	c.Start(t)
	write(t, c, 5)
	c.Stop(t)
	return c.Members[0]
}

// emptiedNode returns a node with the manifest of a member, and an empty data directory.
func emptiedNode(t *testing.T, name, peerURL string) *nodetest.Node {
	t.Helper()
	n := nodetest.New(t)
	n.WriteEtcd(t, nodetest.EtcdFlags{Name: name, PeerURL: peerURL, ClientURL: "http://127.0.0.1:1", InitialCluster: name + "=" + peerURL})
	kit.Must(t, os.MkdirAll(n.Path("/var/lib/etcd"), 0o700))
	return n
}

// copyMember copies the directory "member" to a path on a node.
func copyMember(t *testing.T, m *etcdtest.Member, n *nodetest.Node, to string) {
	t.Helper()
	kit.Must(t, os.MkdirAll(filepath.Dir(n.Path(to)), 0o700))
	kit.Must(t, os.CopyFS(n.Path(to), os.DirFS(filepath.Join(m.DataDir, "member"))))
}

// findings returns the paths below /var/lib that the search has found, each with its doubt or "source".
func findings(d node.Data) string {
	var all []string
	for _, f := range slices.Concat(d.Found, d.Ignored) {
		text := strings.TrimPrefix(f.Path, "/var/lib/") + " " + string(f.Doubt)
		if f.Doubt == "" {
			text += "source"
		}
		if f.Replaced {
			text += " replaced"
		}
		all = append(all, text)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// TestSearch moves the directory "member" to the places that people use. The node has the flags of that member, of another one,
// or the defaults.
func TestSearch(t *testing.T) {
	t.Parallel()
	m := stoppedMember(t)
	for _, c := range []struct{ to, found string }{
		{"etcd/member.bak", "etcd/member.bak"},
		{"etcd/member-old", "etcd/member-old"},
		{"etcd/backup/member", "etcd/backup"},
		{"etcd/backup/monday/member", "etcd/backup/monday"},
		{"etcd.bak/member", "etcd.bak"},
		{"etcd.bak/etcd/member", "etcd.bak/etcd"},
		{"etcd.bak/member.1", "etcd.bak/member.1"},
		{"etcd-member", "etcd-member"},
		{"member", "member"},
		{"broken/member", "broken"},
		{"backup/etcd/member", "backup/etcd"},
	} {
		t.Run(c.to, func(t *testing.T) {
			own := emptiedNode(t, m.Name, m.PeerURL)
			copyMember(t, m, own, "/var/lib/"+c.to)
			d := inspect(t, own.Node).Data
			if got := findings(d); got != c.found+" source" || d.Found[0].Source.Proven < etcdtest.AgedRevision {
				t.Errorf("its own data: got %s", got)
			}

			other := emptiedNode(t, "other", "https://10.0.0.9:2380")
			copyMember(t, m, other, "/var/lib/"+c.to)
			if got := findings(inspect(t, other.Node).Data); got != c.found+" other-cluster" {
				t.Errorf("the data of another cluster: got %s", got)
			}

			unset := emptiedNode(t, "default", "http://localhost:2380")
			copyMember(t, m, unset, "/var/lib/"+c.to)
			if got := findings(inspect(t, unset.Node).Data); got != c.found+" unproven" {
				t.Errorf("next to an etcd without settings: got %s", got)
			}
		})
	}

	arranged := func(name, want string, arrange func(*testing.T, *nodetest.Node)) {
		t.Run(name, func(t *testing.T) {
			n := emptiedNode(t, m.Name, m.PeerURL)
			arrange(t, n)
			d := inspect(t, n.Node).Data
			if got := findings(d); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			if want := []string{"/var/lib/etcd", "/var/lib"}; !slices.Equal(d.Searched, want) {
				t.Errorf("it has searched %q", d.Searched)
			}
		})
	}
	arranged("unfinished", "", func(t *testing.T, n *nodetest.Node) { copyMember(t, m, n, "/var/lib/etcd.part-1/member") })
	arranged("never committed", "", func(t *testing.T, n *nodetest.Node) {
		copyMember(t, m, n, "/var/lib/etcd/restored-1/member")
		addRun(t, n.Path(nodesetup.DefaultRuns), `{"node":{"oldDataDir":"/var/lib/etcd","newDataDir":"/var/lib/etcd/restored-1"}}`, "")
	})
	arranged("in use", "etcd.bak in-use", func(t *testing.T, n *nodetest.Node) {
		copyMember(t, m, n, "/var/lib/etcd.bak/member")
		running := *m
		running.DataDir = n.Path("/var/lib/etcd.bak")
		running.Start(t)
		running.Ready(t)
		t.Cleanup(func() { running.Stop(t) })
	})
	arranged("damaged", "etcd/member.bak unreadable", func(t *testing.T, n *nodetest.Node) {
		copyMember(t, m, n, "/var/lib/etcd/member.bak")
		n.Write(t, "/var/lib/etcd/member.bak/snap/db", "not a database")
	})
	arranged("renamed parts", "etcd/member/snap.bak/db only-database", func(t *testing.T, n *nodetest.Node) {
		copyMember(t, m, n, "/var/lib/etcd/member")
		kit.Must(t, os.Rename(n.Path("/var/lib/etcd/member/snap"), n.Path("/var/lib/etcd/member/snap.bak")))
	})
	arranged("a new copy of replaced data", "copy source replaced, etcd.old source replaced", func(t *testing.T, n *nodetest.Node) {
		copyMember(t, m, n, "/var/lib/etcd.old/member")
		copyMember(t, m, n, "/var/lib/copy/member")
		earlier := time.Now().Add(-time.Hour)
		later := time.Now().Add(time.Hour)
		kit.Must(t, os.Chtimes(n.Path("/var/lib/etcd.old/member"), earlier, earlier), os.Chtimes(n.Path(datadir.DBPath("/var/lib/etcd.old")), earlier, earlier))
		kit.Must(t, os.Chtimes(n.Path(datadir.DBPath("/var/lib/copy")), later, later))
		commitRuns(t, n, `{"node":{"mode":"swap","oldDataDir":"/var/lib/etcd","newDataDir":"/var/lib/etcd.old"}}`)
	})
	arranged("rolled back", "renamed rolled-back replaced", func(t *testing.T, n *nodetest.Node) {
		copyMember(t, m, n, "/var/lib/renamed/member")
		earlier := time.Now().Add(-time.Hour)
		kit.Must(t, os.Chtimes(n.Path("/var/lib/renamed/member"), earlier, earlier), os.Chtimes(n.Path(datadir.DBPath("/var/lib/renamed")), earlier, earlier))
		cluster := inspect(t, n.Node).Data.Found[0].Source.ClusterID
		commitRuns(t, n, fmt.Sprintf(`{"decision":{"id":"a","clusterID":"%x"}}`, cluster), `{"decision":{"id":"b","clusterID":"1","rollbackOf":"a"}}`)
	})
}

// commitRuns stores a complete run for each plan.
func commitRuns(t *testing.T, n *nodetest.Node, plans ...string) {
	t.Helper()
	folder, err := journal.Open(n.Path(nodesetup.DefaultRuns), journal.Options{FS: durable.FS{}})
	kit.Must(t, err)
	defer folder.Close()
	for _, plan := range plans {
		run, err := folder.Create([]byte(plan))
		kit.Must(t, err)
		kit.Must(t, run.Commit(), run.Finish(journal.Complete))
		run.Close()
	}
}
