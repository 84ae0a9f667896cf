package repair

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// batchBytes limits the records that are in memory at the same time.
const batchBytes = 16 << 20

// eachBatch visits the kept records in order.
func (p *Plan) eachBatch(ctx context.Context, visit func([]*record) error) error {
	for rest := p.kept; len(rest) > 0; {
		n := 0
		for size := 0; n < len(rest) && size < batchBytes; n++ {
			size += len(rest[n].stored)
		}

		if err := errors.Join(ctx.Err(), visit(rest[:n])); err != nil {
			return err
		}

		rest = rest[n:]
		for f := range p.allFiles() {
			f.Release()
		}
	}
	return nil
}

// revision returns the revision of the planned database.
func (p *Plan) revision() int64 {
	if len(p.kept) == 0 {
		return max(1, p.root.compacted)
	}
	return max(p.root.compacted, p.kept[len(p.kept)-1].main)
}

// edit opens the database at path. The caller of the package syncs the finished file.
func edit(path string, change func(*bbolt.DB) error) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	if err != nil {
		return err
	}
	return errors.Join(change(db), db.Close())
}

func put(tx *bbolt.Tx, bucket string, k, v []byte) error {
	b, err := tx.CreateBucketIfNotExists([]byte(bucket))
	if err != nil {
		return err
	}
	return b.Put(k, v)
}

// Write writes the planned database into the empty file at path. The replay begins after its consistent index.
func (p *Plan) Write(ctx context.Context, path string, progress func(bytes int64)) error {
	meta := p.buckets[schema.MetaBucket]
	meta[schema.ConsistentIndexKey] = schema.Index(max(min(p.keysAt, p.root.index)+1, p.log.first) - 1)
	if p.guessed {
		delete(meta, schema.ScheduledCompactKey)
		delete(meta, schema.FinishedCompactKey)
	}
	if p.guessed && p.root.compacted > 0 { // guessed records need another compaction
		meta[schema.ScheduledCompactKey] = schema.Revision{Main: p.root.compacted}.Key()
	}

	return edit(path, func(db *bbolt.DB) error {
		err := db.Update(func(tx *bbolt.Tx) error {
			_, err := tx.CreateBucket([]byte(schema.KeyBucket)) // etcd creates the other empty buckets
			return errors.Join(err, p.entries(func(bucket string, k, v []byte) error { return put(tx, bucket, k, v) }))
		})
		if err != nil {
			return err
		}

		return p.eachBatch(ctx, func(batch []*record) error {
			return db.Update(func(tx *bbolt.Tx) error {
				keys := tx.Bucket([]byte(schema.KeyBucket))
				keys.FillPercent = 0.9 // as in etcd
				for _, rec := range batch {
					if err := keys.Put(rec.revision().Key(), rec.stored); err != nil {
						return err
					}
					progress(int64(len(rec.stored)))
				}
				return nil
			})
		})
	})
}

// Result is a repaired database.
type Result struct {
	Loss    *schema.Loss // nil: it is complete
	Removed int          // number of keys that were removed after the replay
}

// replayed is what the replay has added.
type replayed struct {
	records             map[position]change
	keys                map[keyID]bool
	added               []*record // with their values; only if a mixture needs them
	revision, compacted int64
}

// change is a record without its value.
type change struct {
	key             keyID
	create, version int64
}

// Finish checks the database at path after the replay, and may return ErrRefuted. It marks a partial result.
func (p *Plan) Finish(ctx context.Context, path string) (Result, error) {
	done, err := p.readReplayed(ctx, path)
	if err == nil && !p.final && p.log.Log != nil {
		err = p.confirm(done)
	}
	switch {
	case err != nil:
		return Result{}, err
	case p.earlier:
		return p.finishEarlier(path, done)
	case p.guessed:
		return p.mark(path, done)
	}
	return Result{}, nil
}

func (p *Plan) readReplayed(ctx context.Context, path string) (replayed, error) {
	f, err := snapshot.OpenAs("the repaired database", path)
	if err != nil {
		return replayed{}, err
	}
	defer f.Close()

	view, err := f.Keyspace()
	if err != nil {
		return replayed{}, err
	}

	done := replayed{records: map[position]change{}, keys: map[keyID]bool{}, revision: view.Revision(), compacted: view.Compacted()}
	err = view.After(ctx, p.revision(), func(rev schema.Revision, stored []byte) error {
		kv, err := schema.ParseKeyValue(stored)
		key := p.id(kv.Key)
		done.records[position{rev.Main, rev.Sub}] = change{key, kv.Create, kv.Version}
		done.keys[key] = true
		if p.earlier && p.keepLater {
			rec, _ := p.parseRecord(rev, bytes.Clone(stored)) // etcd's code has just written it
			rec.logged = true
			done.added = append(done.added, &rec)
		}
		return err
	})
	return done, f.Explain(err)
}

// confirm returns ErrRefuted unless the replay has created each later change that any page has. It does not compare values,
// because a torn page can have a wrong one.
func (p *Plan) confirm(done replayed) error {
	seen := p.highestSeen()
	if p.earlier {
		seen = p.log.anchors[len(p.log.anchors)-1].revision
	}

	if seen > done.revision && p.to >= p.log.last {
		return fmt.Errorf("%w: it ends at revision %d, before %d", ErrRefuted, done.revision, seen)
	}
	if !p.guessed && p.origin(p.root).MayShift && p.expectsShifted(p.to, done.records) {
		p.shifted = true
		return fmt.Errorf("%w: %s", ErrRefuted, shiftDoubt)
	}

	from := p.revision()
	for rec := range p.records() {
		if rec.main > from {
			if err := p.confirmReplayed(rec, &done); err != nil {
				return err
			}
		} else if p.mustKeep(rec) && len(within(p.kept, span{rec.position, rec.next()})) == 0 {
			return fmt.Errorf("%w: it lacks a part of revision %d", ErrRefuted, rec.main)
		}
	}
	return nil
}

// mustKeep reports whether the plan must contain a record from before the replay.
func (p *Plan) mustKeep(rec *record) bool {
	if p.guessed || rec.garbled {
		return false
	}
	if rec.main == p.root.compacted { // a compaction may remove the deletions at its own revision
		return rec.isPut()
	}
	return rec.main > p.root.compacted
}

// confirmReplayed is confirm for one record above the revision at which the replay has begun.
func (p *Plan) confirmReplayed(rec *record, done *replayed) error {
	got, found := done.records[rec.position]
	switch {
	case rec.main > done.revision: // the replay ends before it
		return nil
	case !found && rec.main <= done.compacted: // a compaction may have removed it
		return nil
	case !found && rec.deletion && !p.guessed: // the name of an old key is damaged
		return fmt.Errorf("%w: it lacks a deletion at revision %d", ErrRefuted, rec.main)
	case !rec.isPut():
		return nil
	}

	same := got.key == rec.key
	if !p.guessed { // otherwise lost records can change the creation and the version
		kv := rec.keyValue()
		same = got == change{rec.key, kv.Create, kv.Version}
	}
	if !same {
		return fmt.Errorf("%w: at revision %d", ErrRefuted, rec.main)
	}
	return nil
}

// highestSeen returns the highest revision on any intact page.
func (r *Remains) highestSeen() (revision int64) {
	for _, n := range r.nodes() {
		if n.intact {
			revision = max(revision, n.last().main)
		}
	}
	return revision
}
