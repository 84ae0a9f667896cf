package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// retained is a directory with encrypted archives. In retention.tar.zst, version 3f6362ad has written these:
//
//	source         twelve days, each with a snapshot and changes
//	thinned        the same after "archive prune" with the policy
//	copy           a copy of the first nine days
//	thinned-copy   a copy of all days with the policy
//
// hashes.json has for each of them the revisions that this version has restored, with their hashes.
type retained string

var policy = []string{"--keep=1h", "--keep-weekly=forever"}

func (r retained) path(name string) string { return filepath.Join(string(r), name) }

func (r retained) expect(t *testing.T, code int, args ...string) []byte {
	t.Helper()
	return expect(t, code, snapshotx.Run, append(args, "--archive-key", r.path("archive-read.key"), "-w", "json")...)
}

// requireStates checks that an archive is intact, and has all states that the archive "as" had.
func (r retained) requireStates(t *testing.T, name, as string) {
	t.Helper()
	var hashes map[string]map[int64]uint32
	text, err := os.ReadFile(r.path("hashes.json"))
	if kit.Must(t, err, json.Unmarshal(text, &hashes)); len(hashes[as]) == 0 {
		t.Fatalf("%s has no hashes", as)
	}
	r.expect(t, 0, "verify", r.path(name))
	for revision, want := range hashes[as] {
		var got struct{ Hash uint32 }
		kit.Must(t, json.Unmarshal(r.expect(t, 0, "hashkv", fmt.Sprint(r.path(name), "@rev:", revision)), &got))
		if got.Hash != want {
			t.Errorf("%s: revision %d has the hash %d, want %d", name, revision, got.Hash, want)
		}
	}
}

// TestRetention checks that the records of a policy explain the holes, and that the same policy keeps the same states.
func TestRetention(t *testing.T) {
	t.Parallel()
	const damaged = 5
	r := retained(unpack(t, "testdata/retention.tar.zst"))
	r.requireStates(t, "thinned", "thinned")
	r.expect(t, 0, append([]string{"archive", "prune", r.path("thinned"), "--yes"}, policy...)...)
	r.requireStates(t, "thinned", "thinned")
	kit.Must(t, os.RemoveAll(r.path("thinned/pruned")))
	r.expect(t, damaged, "verify", r.path("thinned"))
}

// TestCopies reads copies, and continues them.
func TestCopies(t *testing.T) {
	t.Parallel()
	r := retained(unpack(t, "testdata/retention.tar.zst"))
	r.requireStates(t, "copy", "copy")
	r.expect(t, 0, "archive", "copy", r.path("source"), r.path("copy"))
	r.requireStates(t, "copy", "source")

	r.requireStates(t, "thinned-copy", "thinned-copy")
	r.expect(t, 0, append([]string{"archive", "copy", r.path("source"), r.path("thinned-copy")}, policy...)...)
	r.requireStates(t, "thinned-copy", "thinned-copy")
}

// TestShortPolicies reads two archives of an etcd 3.7.5 with authentication. Version a80fa6fc has pruned them with --keep 6m
// and --keep 0, and has recorded these policies. hashes.json has etcd's own hashes.
func TestShortPolicies(t *testing.T) {
	t.Parallel()
	r := retained(unpack(t, "testdata/short.tar.zst"))
	for _, name := range []string{"minutes", "zero"} {
		r.requireStates(t, name, "minutes")
		r.expect(t, 0, "restore", r.path(name), "--data-dir", r.path(name+".etcd"))
		r.expect(t, 0, "archive", "prune", r.path(name), "--yes", "--keep=6min")
		r.requireStates(t, name, "minutes")
	}
	r.glob(t, "minutes/policies/*", 1) // the same policy is not recorded again
	r.glob(t, "zero/policies/*", 2)
}
