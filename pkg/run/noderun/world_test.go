package noderun

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubelettest"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// world is a control-plane node in a directory. No program is running there.
type world struct {
	dir   string
	facts *node.Facts
}

// newWorld returns a node with one of the sample manifests of package staticpod. change contains pairs of
// old and new strings.
func newWorld(t *testing.T, manifest string, change ...string) *world {
	t.Helper()
	dir, err := os.MkdirTemp("", "noderun-") // the name of a test, which t.TempDir uses, may contain characters that must be quoted in a manifest
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, os.RemoveAll(dir)) })
	folder, err := staticpod.Read(nodetest.Sample(t, dir, manifest, change...))
	kit.Must(t, err)
	file, err := folder.Component(controlplane.Etcd)
	kit.Must(t, err)
	w := &world{dir: dir, facts: &node.Facts{Manifests: node.Manifests{Path: folder.Path, Folder: folder}, Etcd: node.EtcdOf(file)}}
	w.facts.Live.Err = errors.New("no etcd answers")
	storage := w.facts.Etcd.Storage
	kit.Must(t, w.facts.Etcd.StorageErr, os.MkdirAll(filepath.Dir(storage.Data.HostPath()), 0o755))
	if storage.WAL != nil {
		kit.Must(t, os.MkdirAll(filepath.Dir(storage.WAL.HostPath()), 0o755))
	}
	return w
}

// newMachine returns a node from newWorld, with a run without any steps.
func newMachine(t *testing.T) *Machine {
	t.Helper()
	part, err := NewPart(t.Context(), newWorld(t, "kubeadm-1.37.yaml").facts, ModeManifest, id, Configured{})
	kit.Must(t, err)
	m := &Machine{Part: &part, Run: newRun(t), Options: Options{Settings: settings.Settings{Serve: time.Minute}}}
	m.Old = &controlplane.Node{Folder: part.Folder, Parked: part.Parked, Runtime: kubelettest.Frozen{}, PodDirs: t.TempDir()}
	edited := *m.Old
	edited.Parked = part.editedFolder()
	m.New = &edited
	return m
}
