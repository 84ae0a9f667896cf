package archive

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"os"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// batchBytes is how many bytes one transaction writes. It limits the memory that the transaction needs.
const batchBytes = 16 << 20

// spoolBuffer is the size in bytes of the buffers for the file of a spool.
const spoolBuffer = 64 << 10

// unknownTTL is the TTL in seconds of a lease that had expired before the archiver could query it. The keys
// with this lease are about to be deleted.
const unknownTTL = 60

// database is the database file that is being rebuilt. No other process uses it until it is complete, so
// transactions need no sync.
//
// The file is always one that etcd itself could have written: it contains the latest changes of each key,
// however many, without a gap. etcd counts the versions of a key from the first change that it finds when it
// starts. With a gap, a restarted member would write different versions than the other members.
//
// If the same state is rebuilt from the same base, the files are identical, because members that are
// restored on different hosts must not differ. So the free list is sorted, no transaction changes two
// buckets, because bbolt would write them in random order, and no transaction deletes many keys, because
// bbolt would merge their pages in random order.
type database struct {
	file    *os.File
	db      *bbolt.DB // nil: not open yet
	tx      *bbolt.Tx
	bytes   int             // written by the current transaction
	granted map[int64]int64 // TTLs in seconds, by lease ID
	named   map[int64]bool  // leases that keys have, but that may be missing from the base
}

// newDatabase returns a database for the snapshot in file, without the SHA-256 at its end.
func newDatabase(file *os.File, granted map[int64]int64) (*database, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	size := info.Size()
	if snapshot.HasTrailer(size) {
		size -= snapshot.TrailerSize
	}
	return &database{file: file, granted: granted, named: map[int64]bool{}}, file.Truncate(size)
}

func (d *database) close() {
	if d.tx != nil {
		_ = d.tx.Rollback() // the file will be removed
	}
	if d.db != nil {
		_ = d.db.Close()
	}
}

// removeAfter removes all changes after a revision.
func (d *database) removeAfter(ctx context.Context, revision int64) error {
	leases := map[string]int64{} // by key
	err := d.remove(ctx, remover(func(at schema.Revision, kv schema.KeyValue) bool {
		switch {
		case at.Main > revision:
			return true
		case kv.Lease != 0:
			leases[string(kv.Key)] = kv.Lease
		default:
			delete(leases, string(kv.Key))
		}
		return false
	}))
	if err != nil {
		return err
	}

	for _, id := range leases { // they may have expired since, and be missing from the base
		d.named[id] = true
	}
	return d.mark(0)
}

// addChanges adds the changes up to a revision. Without the whole history, the result is as if etcd had
// compacted at this revision: changes that were replaced are missing, and etcd removes the rest when it
// starts.
func (d *database) addChanges(ctx context.Context, changes *spool, replaced *boltfile.Remover, revision int64) error {
	compacted := int64(0)
	if !changes.history {
		compacted = revision
		if err := d.remove(ctx, replaced); err != nil {
			return err
		}
	}

	err := changes.visit(func(at schema.Revision, value []byte) error {
		if at.Tombstone && at.Main < compacted {
			return nil
		}
		return d.put(at, value)
	})
	if err != nil {
		return err
	}

	return d.mark(compacted)
}

// remover removes the records for which gone returns true.
func remover(gone func(schema.Revision, schema.KeyValue) bool) *boltfile.Remover {
	return &boltfile.Remover{Gone: func(key, value []byte) (bool, error) {
		at, err := schema.ParseRevision(key)
		if err != nil {
			return false, err
		}
		kv, err := schema.ParseKeyValue(value)
		if err != nil {
			return false, fmt.Errorf("revision %d_%d: %w", at.Main, at.Sub, err)
		}
		return gone(at, kv), nil
	}}
}

// remove removes records in one pass over the file.
func (d *database) remove(ctx context.Context, records *boltfile.Remover) error {
	info, err := d.file.Stat()
	if err != nil {
		return err
	}
	return records.Remove(ctx, d.file, info.Size(), schema.KeyBucket)
}

// open opens the database for writing.
func (d *database) open() error {
	info, err := d.file.Stat()
	if err != nil {
		return err
	}
	if err := boltfile.Graft(d.file, info.Size()); err != nil {
		return err
	}

	d.db, err = bbolt.Open(d.file.Name(), 0o600, &bbolt.Options{
		NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bbolt.FreelistArrayType,
	})
	if err != nil {
		return fmt.Errorf("open %s: %w", d.file.Name(), err)
	}
	return nil
}

// bucket returns a bucket in the current transaction. It begins one if there is none.
func (d *database) bucket(name string) (b *bbolt.Bucket, err error) {
	if d.db == nil {
		if err := d.open(); err != nil {
			return nil, err
		}
	}
	if d.tx == nil {
		if d.tx, err = d.db.Begin(true); err != nil {
			return nil, err
		}
	}
	return d.tx.CreateBucketIfNotExists([]byte(name))
}

func (d *database) commit() error {
	if d.tx == nil {
		return nil
	}
	err := d.tx.Commit()
	d.tx = nil // only now, so that close ends the transaction after a panic, instead of waiting for it
	d.bytes = 0
	return err
}

// put adds a change, which must follow all earlier ones. The caller must not modify value until the next
// commit.
func (d *database) put(at schema.Revision, value []byte) error {
	b, err := d.bucket(schema.KeyBucket)
	if err != nil {
		return err
	}
	b.FillPercent = 1 // all keys are added at the end
	if err := b.Put(at.Key(), value); err != nil {
		return err
	}

	kv, err := schema.ParseKeyValue(value)
	if err != nil {
		return err
	}
	if kv.Lease != 0 {
		d.named[kv.Lease] = true
	}

	d.bytes += len(value)
	if d.bytes >= batchBytes {
		return d.commit()
	}
	return nil
}

// mark completes the changes of keys. If compacted is not 0, etcd compacts up to this revision when it
// starts. mark resets the index of the last applied Raft entry, because that is no longer known.
func (d *database) mark(compacted int64) error {
	keys, err := d.bucket(schema.KeyBucket)
	if err != nil {
		return err
	}
	if err := errors.Join(keys.SetSequence(keys.Sequence()), d.commit()); err != nil { // write the bucket even if it is unchanged, because bbolt moves a small one into its parent
		return err
	}

	meta, err := d.bucket(schema.MetaBucket)
	if err != nil {
		return err
	}
	if compacted > 0 {
		err = meta.Put([]byte(schema.ScheduledCompactKey), schema.Revision{Main: compacted}.Key())
	}
	return errors.Join(err, meta.Put([]byte(schema.ConsistentIndexKey), schema.Index(0)), d.commit())
}

// grant creates the leases of all keys. A key whose lease is missing would never expire. The TTL that the
// archiver has queried replaces the one in the base, because the lease may have been revoked and granted
// again with the same ID.
func (d *database) grant() error {
	b, err := d.bucket(schema.LeaseBucket)
	if err != nil {
		return err
	}

	// bbolt splits a page only at the commit, so a key that is not inserted in order moves all greater ones.
	byKey := func(a, b int64) int { return cmp.Compare(uint64(a), uint64(b)) }
	for _, id := range slices.SortedFunc(maps.Keys(d.named), byKey) {
		l := schema.Lease{ID: id, TTL: d.granted[id]}
		if l.TTL <= 0 && b.Get(l.Key()) != nil {
			continue
		}
		if l.TTL <= 0 {
			l.TTL = unknownTTL
		}
		if err := b.Put(l.Key(), l.Value()); err != nil {
			return err
		}
	}
	return d.commit()
}

// enableAuth enables authentication as etcd does, without raising the revision of users and roles.
func (d *database) enableAuth() error {
	b, err := d.bucket(schema.AuthBucket)
	if err != nil {
		return err
	}
	return errors.Join(b.Put([]byte(schema.AuthEnabledKey), []byte{1}), d.commit())
}

// dropAlarms removes the alarms that a copy of state omits. Without such an alarm, it leaves the file unchanged.
func (d *database) dropAlarms(state soundness.State) error {
	if d.db == nil {
		if err := d.open(); err != nil {
			return err
		}
	}
	if err := d.commit(); err != nil {
		return err
	}

	var err error
	if d.tx, err = d.db.Begin(true); err != nil {
		return err
	}
	dropped, err := state.DropAlarms(d.tx.Bucket([]byte(schema.AlarmBucket)))
	if err != nil {
		return err
	}
	if dropped {
		return d.commit()
	}
	err = d.tx.Rollback()
	d.tx = nil
	return err
}

// finish completes the file. It removes the unused space that bbolt has allocated after the last page.
func (d *database) finish() error {
	if err := d.grant(); err != nil { // the database may not be open, or may have a transaction for which Close waits
		return err
	}
	if err := d.db.Close(); err != nil {
		return err
	}
	size, err := boltfile.SizeIn(d.file)
	if err != nil {
		return err
	}
	return d.file.Truncate(size)
}

// spool stores changes in a temporary file. visit returns all of them or, without the history, only the
// latest of each key. With the history of a whole day, a database would exceed etcd's quota: a cluster compacts
// every few minutes.
type spool struct {
	history   bool
	file      *os.File // has no name; contains all changes, each after a header
	out       *bufio.Writer
	seeds     [2]maphash.Seed
	last      map[[2]uint64]lastChange // by two hashes of the key
	permanent int64                    // number of these keys that exist and have no lease
	n         uint64                   // number of all changes
}

// lastChange is the latest change of a key.
type lastChange struct {
	n         uint64 // its index in the file
	permanent bool   // the key exists and has no lease
}

// headSize is the size of the header before each change: revision, sub-revision and length of the value.
const headSize = 24

// namelessFile creates a temporary file that disappears when it is closed. content describes it in errors.
func namelessFile(pattern, content string) (*os.File, error) {
	f, err := durable.Nameless(pattern)
	if err != nil {
		err = fmt.Errorf("create a temporary file for %s: %w", content, err)
		return nil, hint.New(err, "set TMPDIR to a directory that you may write to")
	}
	return f, nil
}

func newSpool(history bool) (*spool, error) {
	f, err := namelessFile("etcd-archive-*.changes", "changes")
	if err != nil {
		return nil, err
	}
	return &spool{
		history: history, file: f, out: bufio.NewWriterSize(durable.TemporaryWriter(f), spoolBuffer), last: map[[2]uint64]lastChange{},
		seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
	}, nil
}

func (k *spool) close() { k.file.Close() }

// id returns two hashes that stand for the key.
func (k *spool) id(key []byte) [2]uint64 {
	return [2]uint64{maphash.Bytes(k.seeds[0], key), maphash.Bytes(k.seeds[1], key)}
}

// has reports whether the key has changed.
func (k *spool) has(key []byte) bool {
	_, ok := k.last[k.id(key)]
	return ok
}

// put stores a change, and adds its effect on the number of keys to change.
func (k *spool) put(at schema.Revision, value []byte, change *turnover) error {
	kv, err := schema.ParseKeyValue(value)
	if err != nil {
		return err
	}

	id := k.id(kv.Key)
	was, known := k.last[id]
	is := lastChange{n: k.n, permanent: !at.Tombstone && kv.Lease == 0}
	switch {
	case known:
		change.lost += bit(was.permanent) - bit(is.permanent)
	case at.Tombstone:
		change.older++
	case kv.Version == 1:
		change.lost -= bit(is.permanent)
	}
	k.permanent += bit(is.permanent) - bit(was.permanent)
	k.last[id] = is
	k.n++

	head := binary.BigEndian.AppendUint64(make([]byte, 0, headSize), uint64(at.Main))
	head = binary.BigEndian.AppendUint64(head, uint64(at.Sub<<1|bit(at.Tombstone)))
	head = binary.BigEndian.AppendUint64(head, uint64(len(value)))
	if _, err := k.out.Write(head); err != nil {
		return err
	}
	_, err = k.out.Write(value)
	return err
}

// visit calls put for the stored changes, in order.
func (k *spool) visit(put func(at schema.Revision, value []byte) error) error {
	if err := k.out.Flush(); err != nil {
		return err
	}

	latest := make([]bool, k.n)
	for _, l := range k.last {
		latest[l.n] = true
	}

	if _, err := k.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	in := bufio.NewReaderSize(k.file, spoolBuffer)
	var head [headSize]byte
	for _, isLatest := range latest {
		if _, err := io.ReadFull(in, head[:]); err != nil {
			return err
		}

		size := int(binary.BigEndian.Uint64(head[16:]))
		if !isLatest && !k.history {
			if _, err := in.Discard(size); err != nil {
				return err
			}
			continue
		}

		value := make([]byte, size)
		if _, err := io.ReadFull(in, value); err != nil {
			return err
		}
		sub := int64(binary.BigEndian.Uint64(head[8:]))
		at := schema.Revision{Main: int64(binary.BigEndian.Uint64(head[:])), Sub: sub >> 1, Tombstone: sub&1 == 1}
		if err := put(at, value); err != nil {
			return err
		}
	}
	return nil
}
