package keyspace

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// View is the key bucket of a database with its compaction marks. It is valid while the database is open.
type View struct {
	db  *boltfile.File
	key boltfile.Bucket

	lastKey              int64
	raisedFrom           int64
	scheduled, finished  int64
	hasKey, hasCompacted bool
}

// Progress receives the progress of long operations, in bytes. It may be nil.
type Progress interface {
	Start(what string, total int64)
	Add(n int64)
	Finish()
}

// Open reads the revision marks of db.
func Open(db *boltfile.File) (*View, error) {
	v := &View{db: db}
	if err := db.Guard(v.readMarks); err != nil {
		return nil, err
	}
	return v, nil
}

func (v *View) readMarks() (err error) {
	raised := false
	if v.key, v.hasKey, err = v.db.Bucket(schema.KeyBucket); err != nil {
		return err
	}
	if v.hasKey {
		last, value, err := v.db.Last(v.key)
		if err != nil {
			return err
		}
		if last != nil {
			rev, err := schema.ParseRevision(last)
			if err != nil {
				return err
			}
			v.lastKey = rev.Main
			raised = isRaise(rev, value)
		}
	}

	meta, ok, err := v.db.Bucket(schema.MetaBucket)
	if err != nil {
		return err
	}
	if !ok {
		return nil
	}
	if v.scheduled, err = v.mark(meta, schema.ScheduledCompactKey); err != nil {
		return err
	}
	if v.finished, err = v.mark(meta, schema.FinishedCompactKey); err != nil {
		return err
	}

	if !raised || v.lastKey < v.Revision() {
		return nil
	}
	return v.readRaisedFrom()
}

// isRaise reports whether a record only raises the revision. Restores with --bump-revision write such a record
// without a value. Servers never do, because the value contains at least the key.
func isRaise(rev schema.Revision, value []byte) bool { return len(value) == 0 && !rev.Tombstone }

// readRaisedFrom finds the last change before the records that raise the revision.
func (v *View) readRaisedFrom() error {
	v.raisedFrom = 1 // of an empty database
	if v.finished < v.lastKey {
		v.raisedFrom = max(1, v.finished)
	}

	err := v.records(context.Background(), boltfile.Scan{Reverse: true}, func(r record) error {
		if isRaise(r.rev, r.value) {
			return nil
		}
		v.raisedFrom = max(v.raisedFrom, r.rev.Main)
		return errEnough
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

func (v *View) mark(meta boltfile.Bucket, name string) (int64, error) {
	b, found, err := v.db.Get(meta, []byte(name))
	if err != nil {
		return 0, err
	}
	if !found {
		return 0, nil
	}
	rev, err := schema.ParseRevision(b)
	if err != nil {
		return 0, fmt.Errorf("meta key %s: %w", name, err)
	}
	v.hasCompacted = true
	return rev.Main, nil
}

// LastKey returns the main revision of the last record, which etcdutl prints as the revision of a snapshot.
// It is lower than [View.Revision] if a compaction has removed the last records because they were deletes.
func (v *View) LastKey() int64 { return v.lastKey }

// Revision returns the revision at which a server that opens this database starts. An empty database is at
// revision 1.
func (v *View) Revision() int64 { return max(1, v.lastKey, v.scheduled, v.finished) }

// RaisedFrom returns the revision of the last change in the database, if the revision was raised after it, and
// no server has written anything since. Otherwise it returns 0.
func (v *View) RaisedFrom() int64 { return v.raisedFrom }

// Scheduled returns the revision of the last requested compaction; 0: none.
func (v *View) Scheduled() int64 { return v.scheduled }

// Finished returns the revision of the last complete compaction; 0: none.
func (v *View) Finished() int64 { return v.finished }

// Compacted returns the revision of the last compaction, complete or not; 0: none.
func (v *View) Compacted() int64 { return max(v.scheduled, v.finished) }

// Kubernetes reports whether an API server has written to the keyspace. In a cluster that only serves
// Kubernetes, the first records show that. If other clients share the keyspace and write much more,
// Kubernetes may have to read all records.
func (v *View) Kubernetes() (bool, error) {
	return v.Any(context.Background(), schema.KeyValue.Kubernetes)
}

// BeginsAsKubernetes is like Kubernetes, but only reads the first 1000 records, which takes almost no time.
// It finds every cluster that was created for Kubernetes, but may miss one that Kubernetes shares with other
// clients.
func (v *View) BeginsAsKubernetes() (found bool, err error) {
	n := 0
	_, err = v.Any(context.Background(), func(kv schema.KeyValue) bool {
		found = kv.Kubernetes()
		n++
		return found || n == 1000
	})
	return found, err
}

var errEnough = errors.New("enough records read") // returned by visit functions to stop reading

// record is one entry of the key bucket.
type record struct {
	key   []byte // as stored
	rev   schema.Revision
	value []byte // as stored
}

func (v *View) records(ctx context.Context, opts boltfile.Scan, visit func(record) error) error {
	if !v.hasKey {
		return nil
	}
	return v.db.NewScan(ctx, opts).Walk(v.key, func(key, value []byte) error {
		rev, err := schema.ParseRevision(key)
		if err != nil {
			return err
		}
		return visit(record{key, rev, value})
	})
}
