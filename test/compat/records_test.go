package main

import (
	"context"
	"encoding/json"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// unpackRecords returns a directory with data that version 3958cf95 has written:
//
//	source       ten days, each with a snapshot and changes
//	policies     the same with the policies of the jobs "first" and "second"
//	damaged      the source with a damaged snapshot, and without one segment and one day
//	open         a copy of damaged
//	accepted     the same after --accept-damage
//	late         an archive whose last changes are in the first of twelve folders, which has a mark
//	emptied      four timelines, of which prune has emptied three
//	undone       the same after "archive copy --all" has brought them back
//	partial.db   the salvage of a database of etcd 3.7.3 that has lost two pages
func unpackRecords(t *testing.T) retained {
	t.Helper()
	return retained(unpack(t, "testdata/records.tar.zst"))
}

// glob returns the n files that match a pattern.
func (r retained) glob(t *testing.T, pattern string, n int) []string {
	t.Helper()
	files, err := filepath.Glob(r.path(pattern))
	if err != nil || len(files) != n {
		t.Fatalf("%s matches %d files, want %d: %v", pattern, len(files), n, err)
	}
	return files
}

// TestPolicies checks that the last job finds its record, and that the job before it stays superseded.
//
// Not parallel: it changes the environment.
func TestPolicies(t *testing.T) {
	const refused = 6
	r := unpackRecords(t)
	t.Setenv("ETCDCTL_ARCHIVE_JOB", "first")
	r.expect(t, refused, "archive", "prune", r.path("policies"), "--yes", "--keep=100y")
	t.Setenv("ETCDCTL_ARCHIVE_JOB", "second")
	r.expect(t, 0, "archive", "prune", r.path("policies"), "--yes", "--keep=110y", "--keep-daily=120y", "--keep-weekly=130y", "--keep-monthly=forever")
	r.glob(t, "policies/policies/*", 2)
}

// TestDefects checks that open defects fail a copy until they are fixed, and that accepted ones stay accepted.
func TestDefects(t *testing.T) {
	t.Parallel()
	const damaged = 5
	r := unpackRecords(t)
	r.expect(t, damaged, "archive", "copy", r.path("damaged"), r.path("open"))
	r.expect(t, 0, "archive", "copy", r.path("source"), r.path("open"))
	r.requireStates(t, "open", "source")

	r.expect(t, 0, "archive", "copy", r.path("damaged"), r.path("accepted"), "--all")
	kit.Must(t, os.RemoveAll(r.path("accepted/defects")))
	r.expect(t, damaged, "archive", "copy", r.path("damaged"), r.path("accepted"), "--all")
}

// TestLateMark checks that a mark leads readers to the last changes.
func TestLateMark(t *testing.T) {
	t.Parallel()
	r := unpackRecords(t)
	r.requireStates(t, "late", "late")
	requireEnd := func(want int64) {
		t.Helper()
		var got struct{ HashRevision int64 }
		kit.Must(t, json.Unmarshal(r.expect(t, 0, "hashkv", r.path("late")), &got))
		if got.HashRevision != want {
			t.Errorf("the archive ends at revision %d, want %d", got.HashRevision, want)
		}
	}
	requireEnd(26)
	kit.Must(t, os.Remove(r.glob(t, "late/*/*.late", 1)[0]))
	requireEnd(24)
}

// listRecorder is a bucket that records which folders are listed.
type listRecorder struct {
	bucket.Bucket
	folders sync.Map
}

func (b *listRecorder) List(ctx context.Context, folder, after string) iter.Seq2[bucket.Entry, error] {
	b.folders.Store(folder, true)
	return b.Bucket.List(ctx, folder, after)
}

// TestEmptiedTimelines checks that readers skip the timelines in the index of prune, unless these were brought back.
func TestEmptiedTimelines(t *testing.T) {
	t.Parallel()
	r := unpackRecords(t)
	text, err := os.ReadFile(r.path("archive-read.key"))
	kit.Must(t, err)
	key, err := archive.ParseKey(strings.NewReader(string(text)))
	kit.Must(t, err)
	for name, want := range map[string]bool{"emptied": false, "undone": true} {
		r.requireStates(t, name, name)
		dir, err := bucket.Open(t.Context(), r.path(name), bucket.S3Options{})
		kit.Must(t, err)
		store := &listRecorder{Bucket: dir}
		a := &archive.Archive{Bucket: store, Key: key}
		_, _, err = a.Overview(t.Context())
		kit.Must(t, err)
		first := filepath.Base(r.glob(t, name+"/2*", 4)[0])
		if _, listed := store.folders.Load(first + "/"); listed != want {
			t.Errorf("%s: the first timeline is listed: %v", name, listed)
		}
	}
	r.expect(t, 0, "archive", "copy", r.path("undone"), r.path("copy"))
	r.requireStates(t, "copy", "undone")
}

// TestPartialSnapshot checks that the report of a salvage is read, also from the restored database.
func TestPartialSnapshot(t *testing.T) {
	t.Parallel()
	r := unpackRecords(t)
	const warning = "may be missing from these revisions: 3, 6"
	if out := expect(t, 0, snapshotx.Run, "verify", r.path("partial.db")); !strings.Contains(string(out), warning) {
		t.Errorf("verify does not name the loss: %s", out)
	}
	expect(t, 0, snapshotx.Run, "restore", r.path("partial.db"), "--data-dir", r.path("new"))
	type revisions struct{ From, To int64 }
	for _, file := range []string{"partial.db", "new/member/snap/db"} {
		var got struct {
			Loss struct {
				Time      string
				Revisions []revisions
			}
		}
		kit.Must(t, json.Unmarshal(expect(t, 0, snapshotx.Run, "status", r.path(file), "-w", "json"), &got))
		if got.Loss.Time != "2027-01-01T11:19:24Z" || !slices.Equal(got.Loss.Revisions, []revisions{{3, 3}, {6, 6}}) {
			t.Errorf("%s: %+v", file, got)
		}
	}
}
