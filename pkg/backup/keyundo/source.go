package keyundo

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Progress receives the progress of long operations, in bytes. It must not be nil.
type Progress interface {
	Start(what string, total int64)
	Add(n int64)
	Finish()
}

// source has the states of the keys since a compaction. In its methods, the revision 0 is the newest one.
type source interface {
	// search continues s with the history of the source.
	search(ctx context.Context, s *search) error
	// state passes the selected keys of a revision to add.
	state(ctx context.Context, selected Selection, revision int64, add addFunc) error
	// take calls add for each wanted value that the source has, and deletes it from the map.
	take(ctx context.Context, wanted map[string]removal, add addFunc) error
	// probe passes the values of the map's keys to visit, as far as they exist and the user may read them.
	probe(ctx context.Context, keys map[string]string, revision int64, visit addFunc) error
	close()
}

// file is a source in a snapshot.
type file struct {
	*snapshot.File
	view     *keyspace.View
	progress Progress
}

// newFile closes f if it returns an error.
func newFile(f *snapshot.File, p Progress) (*file, error) {
	view, err := f.Keyspace()
	if err != nil {
		f.Close()
		return nil, err
	}
	return &file{f, view, p}, nil
}

// openFile opens a snapshot, and refuses one whose values may be wrong.
func openFile(ctx context.Context, path string, p Progress) (*file, error) {
	f, err := snapshot.OpenContext(ctx, path)
	if err != nil {
		return nil, err
	}

	_, err = soundness.CheckValues(ctx, f, soundness.Undo)
	if err == nil && !f.HasTrailer() {
		err = f.CheckStructure(ctx, p)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return newFile(f, p)
}

func (f *file) close() { f.Close() }

func (f *file) search(ctx context.Context, s *search) error {
	return s.readSnapshot(ctx, f.File, s.at.Line, time.Time{})
}

// state passes the keys in the order in which they were written, because a program that watches them may need one before
// another.
func (f *file) state(ctx context.Context, selected Selection, revision int64, add addFunc) error {
	live := map[schema.Revision]bool{}
	err := f.view.History(ctx, revision, f.progress, func(c keyspace.Change) error {
		if c.Live && selected.has(c.Key) {
			live[c.Rev] = true
		}
		return nil
	})
	if err != nil {
		return f.Explain(err)
	}
	return f.read(ctx, func(rev schema.Revision) bool { return live[rev] }, add)
}

func (f *file) take(ctx context.Context, wanted map[string]removal, add addFunc) error {
	revisions := map[int64]bool{}
	for _, r := range wanted {
		revisions[r.mod] = true
	}
	return f.read(ctx, func(rev schema.Revision) bool { return revisions[rev.Main] && !rev.Tombstone }, takeWanted(wanted, add))
}

// takeWanted returns a function that passes the wanted values to add, and deletes them from the map.
func takeWanted(wanted map[string]removal, add addFunc) addFunc {
	return func(kv schema.KeyValue) error {
		r, found := wanted[string(kv.Key)]
		if !found || r.lease != kv.Lease || r.sum != versionOf(kv).sum {
			return nil
		}
		delete(wanted, r.key)
		return add(kv)
	}
}

// read passes the records at some revisions to add.
func (f *file) read(ctx context.Context, wanted func(schema.Revision) bool, add addFunc) error {
	err := f.view.After(ctx, 0, func(rev schema.Revision, record []byte) error {
		if !wanted(rev) {
			return nil
		}
		kv, err := rev.Record(record)
		if err != nil {
			return err
		}
		return add(kv)
	})
	if err != nil {
		return f.Explain(err)
	}
	return f.Unchanged()
}

func (f *file) probe(ctx context.Context, keys map[string]string, revision int64, visit addFunc) error {
	err := f.view.History(ctx, revision, nil, func(c keyspace.Change) error {
		if _, found := keys[string(c.Key)]; found && c.Live {
			return visit(c.KeyValue)
		}
		return nil
	})
	return f.Explain(err)
}
