package noderejoin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// After a rejoin, etcd's data is in the directory in kubeadm's configuration, wherever it was before, and
// existing data there is preserved.
func TestPlace(t *testing.T) {
	t.Parallel()
	const id, earlier = "20261126T120000Z-4f2a", "-restored-20261101T120000Z-aaaa"
	for name, tc := range map[string]struct{ now, noted string }{
		"kubeadm's default":                             {"etcd", "etcd"},
		"moved by a restore":                            {"etcd" + earlier, "etcd"},
		"the other nodes were moved by a restore":       {"etcd", "etcd" + earlier},
		"the other nodes were moved by another restore": {"etcd" + earlier, "etcd-restored-20261102T120000Z-bbbb"},
	} {
		for _, taken := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				n, dir := nodetest.New(t), t.TempDir()
				now, noted := filepath.Join(dir, tc.now), filepath.Join(dir, tc.noted)
				kit.Must(t, os.MkdirAll(datadir.SnapDir(now), 0o700))
				if taken {
					kit.Must(t, os.MkdirAll(datadir.SnapDir(noted), 0o700))
				}
				n.WriteEtcd(t, nodetest.EtcdFlags{Name: "cp1", PeerURL: "https://198.51.100.11:2380", ClientURL: "https://198.51.100.11:2379"})
				manifest := n.Path("/etc/kubernetes/manifests/etcd.yaml")
				text, err := os.ReadFile(manifest)
				kit.Must(t, err)
				first := filepath.Join(dir, "etcd") // path in the container, which does not change
				edited := strings.ReplaceAll(string(text), "/var/lib/etcd", first)
				kit.Must(t, os.WriteFile(manifest, []byte(strings.ReplaceAll(edited, " path: "+first+"\n", " path: "+now+"\n")), 0o600))
				folder, err := staticpod.Read(filepath.Dir(manifest))
				kit.Must(t, err)
				file, err := folder.Component("etcd")
				kit.Must(t, err)
				facts := &node.Facts{Manifests: node.Manifests{Path: folder.Path, Folder: folder}, Etcd: node.EtcdOf(file)}
				p := &Plan{ID: id}
				kit.Must(t, p.place(t.Context(), facts, Request{DataDir: noted}))
				if p.Node.DataDir() != noted {
					t.Fatalf("the new data is in %s, but kubeadm's configuration contains %s: %+v", p.Node.DataDir(), noted, p)
				}
				m := &machine{plan: p, Machine: &noderun.Machine{Part: &p.Node}}
				kit.Must(t, m.makeDirectory(t.Context()))
				kept := []string{now}
				if now == noted {
					kept[0] = p.OldDataDir()
				} else if taken {
					kept = append(kept, p.Aside)
				}
				for _, old := range kept {
					if !noderun.IsThere(datadir.SnapDir(old)) {
						t.Errorf("%s is missing", old)
					}
				}
				if noderun.IsThere(datadir.SnapDir(noted)) {
					t.Errorf("%s is not empty", noted)
				}
				if p.Node.Mode == noderun.ModeManifest && p.Node.Edits[0].To != noted {
					t.Errorf("etcd would use another directory: %+v", p.Node.Edits)
				}
			})
		}
	}
}
