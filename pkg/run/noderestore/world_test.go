package noderestore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/kubelettest"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

const (
	single = "cp1=https://198.51.100.11:2380"
	three  = single + ",cp2=https://198.51.100.12:2380,cp3=https://198.51.100.13:2380"
)

// world is a control-plane node in a directory, which is the prefix of all paths in its manifests.
type world struct {
	dir      string
	snapshot string
	facts    *node.Facts
}

// newWorld returns a node with one of the sample manifests of package staticpod. change contains pairs of
// old and new strings. The node has the data of member cp1 of an old cluster, or no data if old is "".
func newWorld(t *testing.T, manifest, old string, change ...string) *world {
	t.Helper()
	w := &world{dir: plainDir(t), facts: &node.Facts{Time: time.Now(), Root: true}}
	w.snapshot = w.path("/root/snapshot.db")
	kit.Must(t, os.MkdirAll(filepath.Dir(w.snapshot), 0o700))
	w.takeSnapshot(t, cmp.Or(old, single))
	w.manifests(t, manifest, change...)
	w.facts.Live.Err = errors.New("no etcd answers")
	w.oldData(t, old)
	return w
}

// takeSnapshot writes a snapshot of a cluster with these members.
func (w *world) takeSnapshot(t *testing.T, initial string) {
	t.Helper()
	raw := w.path("/root/raw.db")
	kit.Must(t, fixture.Write(raw, fixture.Options{Keys: 60, Bytes: 100_000}))
	cluster, err := membership.New(initial, "the old one", nil)
	kit.Must(t, err)
	dir := w.path("/root/taken")
	_, err = restore.Run(t.Context(), restore.Config{
		Path: raw, Cluster: cluster, Targets: []restore.Target{{Member: cluster.Members[0].Name, DataDir: dir}}, Bump: restore.Bump{Mode: restore.BumpBy},
	})
	kit.Must(t, err)
	db, err := os.ReadFile(datadir.DBPath(dir))
	kit.Must(t, err)
	sum := sha256.Sum256(db)
	kit.Must(t, os.WriteFile(w.snapshot, append(db, sum[:]...), 0o600))
}

// plainDir returns a temporary directory. Its path does not contain the name of the test, which may have
// characters that must be quoted in a manifest.
func plainDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "noderestore-")
	kit.Must(t, err)
	t.Cleanup(func() { kit.Must(t, os.RemoveAll(dir)) })
	return dir
}

func (w *world) path(path string) string { return filepath.Join(w.dir, path) }

func (w *world) manifests(t *testing.T, manifest string, change ...string) {
	t.Helper()
	read, err := staticpod.Read(nodetest.Sample(t, w.dir, manifest, change...))
	kit.Must(t, err)
	w.facts.Manifests = node.Manifests{Path: read.Path, Folder: read}
	file, err := read.Component(controlplane.Etcd)
	kit.Must(t, err)
	w.facts.Etcd = node.EtcdOf(file)
	kit.Must(t, errors.Join(w.facts.Etcd.Err, w.facts.Etcd.FlagsErr, w.facts.Etcd.StorageErr))
}

func (w *world) write(t *testing.T, path, text string) {
	t.Helper()
	kit.Must(t, os.MkdirAll(filepath.Dir(w.path(path)), 0o755))
	kit.Must(t, os.WriteFile(w.path(path), []byte(text), 0o600))
}

// oldData creates the data directory of cp1 in a cluster with these members, and reads its facts. If
// initial is "", it creates no data.
func (w *world) oldData(t *testing.T, initial string) {
	t.Helper()
	storage := w.facts.Etcd.Storage
	target := restore.Target{Member: w.facts.Etcd.Name, DataDir: storage.Data.HostPath()}
	if storage.WAL != nil {
		target.WALDir = storage.WAL.HostPath()
		kit.Must(t, os.MkdirAll(filepath.Dir(target.WALDir), 0o755))
	}
	kit.Must(t, os.MkdirAll(filepath.Dir(target.DataDir), 0o755))
	if initial == "" {
		return
	}
	cluster, err := membership.New(initial, "the old one", nil)
	kit.Must(t, err)
	inside := filepath.Dir(target.WALDir) == target.DataDir // etcd allows this, but a restore does not
	log := target.WALDir
	if inside {
		target.WALDir = ""
	}
	_, err = restore.Run(t.Context(), restore.Config{
		Path: w.snapshot, Cluster: cluster, Targets: []restore.Target{target}, Bump: restore.Bump{Mode: restore.BumpBy, By: 100}, MarkCompacted: true,
	})
	kit.Must(t, err)
	if inside {
		kit.Must(t, os.Rename(datadir.WALDir(target.DataDir), log))
		target.WALDir = log
	}
	w.facts.Data.Source, err = evidence.FromDataDir(t.Context(), target.DataDir, target.WALDir)
	kit.Must(t, err)
}

// serves sets the status of the node's etcd to ready.
func (w *world) serves(revision int64) {
	w.facts.Live = node.Live{Endpoint: "https://127.0.0.1:2379", Status: etcdclient.MemberStatus{
		Endpoint: "https://127.0.0.1:2379", MemberID: w.facts.Data.Source.MemberID, ClusterID: w.facts.Data.Source.ClusterID,
		Leader: w.facts.Data.Source.MemberID, Revision: revision,
	}}
}

func (w *world) request(mode noderun.Mode) Request {
	return Request{Snapshot: &snapshot.Input{Path: w.snapshot}, Mode: mode, Now: time.Date(2026, 11, 26, 12, 0, 0, 0, time.UTC)}
}

func (w *world) plan(t *testing.T, mode noderun.Mode) *Plan {
	t.Helper()
	plan, err := Make(t.Context(), w.facts, w.request(mode))
	kit.Must(t, err)
	return plan
}

// quiet is a Progress that discards everything.
type quiet struct{}

func (quiet) Begin(string, string, bool)      {}
func (quiet) End(string, string, bool, error) {}
func (quiet) Start(string, int64)             {}
func (quiet) Add(int64)                       {}
func (quiet) Finish()                         {}

// machine returns this node with a run of a plan. No program is running on it.
func (w *world) machine(t *testing.T, plan *Plan) *machine {
	t.Helper()
	text, err := plan.Encode()
	kit.Must(t, err)
	m := bare(plan)
	boundary := func(op, path string) { m.FS.At(op, path) }
	folder, err := journal.Open(filepath.Join(t.TempDir(), "runs"), journal.Options{FS: durable.FS{Boundary: boundary}})
	kit.Must(t, err)
	t.Cleanup(folder.Close)
	run, err := folder.Create(text)
	kit.Must(t, err)
	t.Cleanup(run.Close)
	m.Run = run
	return m
}

// bare returns a machine with a plan and no run.
func bare(plan *Plan) *machine {
	m := &machine{
		Machine:       &noderun.Machine{Part: &plan.Node, Options: noderun.Options{Snapshot: plan.Input(), Progress: quiet{}, Settings: settings.Settings{Serve: time.Minute, Meet: time.Minute, Straggler: time.Minute}}},
		plan:          plan,
		publishedURLs: map[string]string{}, rollingBack: map[string]bool{}, announceTimeout: announceTimeout, voteTimeout: voteTimeout,
	}
	m.Old = &controlplane.Node{Folder: m.Part.Folder, Parked: m.Part.Parked, Runtime: kubelettest.Frozen{}, PodDirs: filepath.Join(m.Part.Folder, "none")}
	coming := *m.Old
	m.New = &coming
	if m.Part.Mode == noderun.ModeManifest || len(m.Part.Replacements) > 0 {
		m.New.Parked = filepath.Join(m.Part.Parked, "new")
	}
	return m
}

// killedAt calls a function and interrupts it at its n-th change. It returns false if there are fewer
// changes.
func (m *machine) killedAt(t *testing.T, n int, do func(context.Context) error) (killed bool) {
	t.Helper()
	defer func() { m.FS, m.Old.FS, m.New.FS = durable.FS{}, durable.FS{}, durable.FS{} }()
	return kit.BrokenOff(t, n, func(boundary func(op, path string)) error {
		m.FS.Boundary, m.Old.FS.Boundary, m.New.FS.Boundary = boundary, boundary, boundary
		return do(t.Context())
	})
}
