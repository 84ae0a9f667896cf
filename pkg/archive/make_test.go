package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// history simulates a cluster that changes one key per step, and its archiver. The tests of package
// archiver compare the hashes with the ones that a real etcd computes.
type history struct {
	t       *testing.T
	archive *archive.Archive
	dir     string // directory of the archive
	line    string
	after   *archive.Origin // the timeline that this one continues
	begun   bool            // it has a base
	began   time.Time       // time of revision 1
	step    time.Duration   // between two revisions
	salt    string          // part of all values, so that they differ between histories
	counts  bool            // the archiver counts keys; earlier versions did not

	recorders map[string]*archive.Recorder // by folder
	until     map[string]time.Time         // time of the last changes, by folder
	back      time.Time                    // when an archiver that was away started to watch again
}

func newHistory(t *testing.T, dir string, key archive.Key, began time.Time, salt string) *history {
	t.Helper()
	b, err := bucket.Open(t.Context(), dir, bucket.S3Options{})
	if err != nil {
		t.Fatal(err)
	}
	return &history{t: t, archive: &archive.Archive{Bucket: b, Key: key}, dir: dir, line: archive.NewLine(began), began: began, step: time.Second, salt: salt, counts: true, recorders: map[string]*archive.Recorder{}, until: map[string]time.Time{}}
}

func newKey(t *testing.T) archive.Key {
	t.Helper()
	k, err := archive.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func (h *history) at(revision int64) time.Time {
	return h.began.Add(time.Duration(revision-1) * h.step)
}

// records returns the changes of a revision: a put, a put with a lease, or a delete.
func (h *history) records(revision int64) []archive.Record {
	kv := &mvccpb.KeyValue{Key: fmt.Appendf(nil, "k%d", revision%7), ModRevision: revision, CreateRevision: revision, Version: 1}
	kv.Value = fmt.Appendf(nil, "%s%d", h.salt, revision)
	deleted := revision%5 == 0
	switch {
	case deleted:
		kv = &mvccpb.KeyValue{Key: kv.Key}
	case revision%4 == 0:
		kv.Lease = revision
	}
	value, err := proto.Marshal(kv)
	if err != nil {
		h.t.Fatal(err)
	}
	return []archive.Record{{Value: value, Delete: deleted}}
}

// base archives a snapshot at a revision, and returns its Link.
func (h *history) base(revision int64) (folder string, at archive.Link) {
	h.t.Helper()
	folder, at, err := h.tryBase(revision)
	if err != nil {
		h.t.Fatal(err)
	}
	return folder, at
}

func (h *history) tryBase(revision int64) (folder string, at archive.Link, err error) {
	h.t.Helper()
	path := filepath.Join(h.t.TempDir(), "base.db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		h.t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucket([]byte(schema.KeyBucket))
		if err != nil {
			return err
		}
		if _, err := tx.CreateBucket([]byte(schema.MetaBucket)); err != nil {
			return err
		}
		for rev := int64(2); rev <= revision; rev++ {
			for i, r := range h.records(rev) {
				if err := b.Put(schema.Revision{Main: rev, Sub: int64(i), Tombstone: r.Delete}.Key(), r.Value); err != nil {
					return err
				}
			}
		}
		return nil
	})
	if err := errors.Join(err, db.Close()); err != nil {
		h.t.Fatal(err)
	}
	return h.tryStore(path, revision, 1)
}

// tryStore archives the snapshot in a file.
func (h *history) tryStore(path string, revision, compacted int64) (folder string, at archive.Link, err error) {
	h.t.Helper()
	file, err := os.Open(path)
	if err != nil {
		h.t.Fatal(err)
	}
	defer file.Close()
	packed, err := os.Create(path + ".packed")
	if err != nil {
		h.t.Fatal(err)
	}
	defer packed.Close()
	b := archive.Base{Line: h.line, Continues: h.after, Proven: h.begun, Name: archive.NewBase(revision, h.at(revision)), Taken: h.at(revision), Compacted: compacted, HashKV: hash(h.t, path)}
	s, err := snapshot.OpenContext(context.Background(), path)
	if err != nil {
		h.t.Fatal(err)
	}
	defer s.Close()
	if err := h.archive.Key.Trace(h.t.Context(), s, &b, nil); err != nil {
		h.t.Fatal(err)
	}
	if !h.counts {
		b.Keys, b.Leased = nil, 0
	}
	if b.Snapshot, err = h.archive.Key.Pack(file, packed); err != nil {
		h.t.Fatal(err)
	}
	h.begun = true
	return b.Name, b.At, h.archive.PutBase(h.t.Context(), b, packed)
}

// changes archives the revisions after from up to another one.
func (h *history) changes(folder string, from archive.Link, to int64) (name string, end archive.Link) {
	h.t.Helper()
	var revisions [][]archive.Record
	for rev := from.Revision + 1; rev <= to; rev++ {
		revisions = append(revisions, h.records(rev))
	}
	return h.follow(folder, from, revisions)
}

// follow archives the revisions after from.
func (h *history) follow(folder string, from archive.Link, revisions [][]archive.Record) (name string, end archive.Link) {
	h.t.Helper()
	r := h.recorders[folder]
	if r == nil {
		var err error
		if r, err = archive.NewRecorder(h.archive.Key, h.line, "tester"); err != nil {
			h.t.Fatal(err)
		}
		h.recorders[folder] = r
	}
	if err := r.Begin(from, h.at(from.Revision)); err != nil {
		h.t.Fatal(err)
	}
	if !h.back.IsZero() {
		r.Resume(h.back)
	}
	end = from
	var err error
	for _, records := range revisions {
		if end, err = r.Add(records, h.at(end.Revision+1)); err != nil {
			h.t.Fatal(err)
		}
	}
	to := end.Revision
	for _, t := range []time.Time{h.at(to), h.back} { // the clock of an archiver never goes back
		if t.After(h.until[folder]) {
			h.until[folder] = t
		}
	}
	name, object, err := r.Finish(h.until[folder], func(lease int64) int64 { return 1000 + lease })
	if err != nil {
		h.t.Fatal(err)
	}
	r.Stored(name)
	name = h.line + "/" + folder + "/" + name
	err = h.archive.Bucket.Put(h.t.Context(), name, bytes.NewReader(object), int64(len(object)))
	if err != nil && !errors.Is(err, bucket.ErrExists) { // another writer stored the same revisions
		h.t.Fatal(err)
	}
	return name, end
}

// rebuild returns the state at a moment, and its database.
func rebuild(t *testing.T, a *archive.Archive, m archive.Moment) (archive.State, string, error) {
	t.Helper()
	return write(t, a.Recall, m)
}

// write returns the state that recall finds, and its database.
func write(t *testing.T, recall func(context.Context, archive.Moment, archive.Progress) (*archive.Past, error), m archive.Moment) (archive.State, string, error) {
	t.Helper()
	past, err := recall(t.Context(), m, nil)
	if err != nil {
		return archive.State{}, "", err
	}
	defer past.Close()
	file, err := os.Create(filepath.Join(t.TempDir(), "rebuilt.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	return past.State, file.Name(), past.Write(t.Context(), file)
}

// live returns the keys and values that a server with this database would have, as text.
func live(t *testing.T, path string) string {
	t.Helper()
	s, err := snapshot.OpenContext(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	view, err := s.Keyspace()
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintln("revision", view.Revision())
	err = view.Live(t.Context(), view.Revision(), nil, func(k, v []byte) error {
		text += fmt.Sprintf("%x %x\n", k, v)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func hash(t *testing.T, path string) uint32 {
	t.Helper()
	s, err := snapshot.OpenContext(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	h, err := s.HashKV(t.Context(), 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	return h.Hash
}
