package main

import (
	"encoding/json"
	"io/fs"
	"os"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	dbschema "github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// unpackNightly returns a directory with data that version ccf756a0 has written, with etcd 3.7.5:
//
//	backup         the block in docs/backup.md and one more run of its job, on a node of kubeadm whose encryption
//	               configuration is in a private directory; hashes.json has etcd's own hashes
//	rebuild.json   the plan of a rebuild from that backup
//	earlier.db     the salvage of an exact earlier state, after the WAL has lost three writes
//	lost.db        the salvage of a database with known losses
func unpackNightly(t *testing.T) retained {
	t.Helper()
	return retained(unpack(t, "testdata/nightly.tar.zst"))
}

// TestNightlyBackup checks that all snapshots can be restored, and that the job can still prune with only its own key.
func TestNightlyBackup(t *testing.T) {
	t.Parallel()
	r := unpackNightly(t)
	r.requireStates(t, "backup", "backup")
	r.expect(t, 0, "status", r.path("backup"))

	expect(t, 0, snapshotx.Run, "archive", "prune", r.path("backup"), "--keep", "14d", "--yes", "--archive-key", r.path("archive-write.key"))
	r.glob(t, "backup/policies/*", 1)
	r.expect(t, 0, "verify", r.path("backup"))
	r.expect(t, 0, "restore", r.path("backup@rev:313"), "--data-dir", r.path("new")) // the newest one stays at any age
}

// TestNightlyFiles checks that the backup has the files for a rebuild, and that a private directory stays private.
func TestNightlyFiles(t *testing.T) {
	t.Parallel()
	r := unpackNightly(t)
	expect(t, 0, etcdrestore.Run, "archive", "get-pki", r.path("backup"), r.path("pki"), "--archive-key", r.path("archive-read.key"))
	kit.Must(t, noderebuild.CheckPKI(r.path("pki")))
	for name, want := range map[string]fs.FileMode{"enc": 0o700, "enc/config.yaml": 0o600, "pki": 0o755, "pki/ca.crt": 0o644} {
		info, err := os.Stat(r.path("pki/cp1/etc/kubernetes/" + name))
		kit.Must(t, err)
		if got := info.Mode().Perm(); got != want {
			t.Errorf("%s has the mode %o, want %o", name, got, want)
		}
	}
}

// TestRebuildPlan checks that an interrupted rebuild can read its plan, with the modes of the private directories.
func TestRebuildPlan(t *testing.T) {
	t.Parallel()
	stored, err := os.ReadFile(unpackNightly(t).path("rebuild.json"))
	kit.Must(t, err)
	plan, err := noderebuild.Decode(stored)
	kit.Must(t, err)
	if mode := plan.Protected["/etc/kubernetes/enc"]; mode != 0o700 {
		t.Errorf("the directory has the mode %o", mode)
	}

	today, err := plan.Encode()
	kit.Must(t, err)
	for _, finding := range differences("plan", decode(t, stored), decode(t, today)) {
		t.Error(finding)
	}
}

// TestKindsOfLoss checks that the report of a salvage still distinguishes an exact state, and known losses.
func TestKindsOfLoss(t *testing.T) {
	t.Parallel()
	r := unpackNightly(t)
	lossOf := func(file string) dbschema.Loss {
		t.Helper()
		var got struct{ Loss dbschema.Loss }
		kit.Must(t, json.Unmarshal(r.expect(t, 0, "status", r.path(file)), &got))
		r.expect(t, 0, "restore", r.path(file), "--data-dir", r.path("from-"+file), "--bump-revision=short")
		return got.Loss
	}

	earlier := lossOf("earlier.db")
	later := slices.Concat(earlier.Missing.Names, earlier.Stale.Names, earlier.Revived.Names)
	if !earlier.Exact || earlier.Revision != 21 || !slices.Equal(later, []string{"new", "key1", "key2"}) {
		t.Errorf("earlier.db: %+v", earlier)
	}
	if lost := lossOf("lost.db"); lost.Exact || len(lost.Certain) != 1 || len(lost.Doubts) != 5 {
		t.Errorf("lost.db: %+v", lost)
	}
}
