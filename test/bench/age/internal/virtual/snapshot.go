package virtual

import (
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"path"
	"path/filepath"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

const descriptionSize = 1024 // bytes

// packedBase contains the objects "snapshot" and "base" of a day.
type packedBase struct{ snapshot, description []byte }

func (a *Archive) packBase(ctx context.Context, tmp string, day int) (p packedBase, err error) {
	dir, err := os.MkdirTemp(tmp, "base-")
	if err != nil {
		return p, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "snapshot.db")
	if err := a.WriteSnapshot(file, day); err != nil {
		return p, err
	}
	b, err := a.describe(ctx, file, day)
	if err != nil {
		return p, err
	}
	if p.snapshot, b.Snapshot, err = a.pack(file); err != nil {
		return p, err
	}
	p.description, err = a.seal(b, descriptionSize)
	return p, err
}

// WriteSnapshot writes the snapshot from the beginning of a day to a new file. With Days, it writes the newest state.
func (a *Archive) WriteSnapshot(file string, day int) error {
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, InitialMmapSize: 16 << 20})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error { return a.fill(tx, a.baseRevision(day)) })
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(content)
	return os.WriteFile(file, append(content, sum[:]...), 0o600)
}

// fill adds the records that etcd has at a revision.
func (a *Archive) fill(tx *bbolt.Tx, last int64) error {
	records, err := tx.CreateBucket([]byte(schema.KeyBucket))
	if err != nil {
		return err
	}
	records.FillPercent = 1
	for revision := last - history - keys + 1; revision <= last; revision++ {
		if err := records.Put(schema.Revision{Main: revision}.Key(), a.record(revision)[0].Value); err != nil {
			return err
		}
	}
	meta, err := tx.CreateBucket([]byte(schema.MetaBucket))
	if err != nil {
		return err
	}
	mark := schema.Revision{Main: last - history}.Key()
	return errors.Join(meta.Put([]byte(schema.ScheduledCompactKey), mark), meta.Put([]byte(schema.FinishedCompactKey), mark))
}

// describe returns the description of the snapshot in file, without its digest.
func (a *Archive) describe(ctx context.Context, file string, day int) (archive.Base, error) {
	b := archive.Base{
		Format: 1, Line: a.Line, Name: path.Base(a.folders[day]), Writer: writer, Member: "1", Users: 1, Proven: day > 0,
		Compacted: a.baseRevision(day) - history, Taken: a.Begin(day), Until: a.Begin(day),
	}
	s, err := snapshot.OpenContext(ctx, file)
	if err != nil {
		return b, err
	}
	defer s.Close()
	hash, err := s.HashKV(ctx, 0, nil)
	if err != nil {
		return b, err
	}
	remains, err := a.Key.Remains(ctx, s, 0, a.baseRevision(day))
	if err != nil {
		return b, err
	}
	b.HashKV, b.Remains = hash.Hash, &remains
	err = a.Key.TraceFrom(ctx, s, &b, a.link(b.Compacted))
	return b, err
}

// pack returns a file, compressed and encrypted.
func (a *Archive) pack(file string) (packed []byte, d archive.Digest, err error) {
	in, err := os.Open(file)
	if err != nil {
		return nil, d, err
	}
	defer in.Close()
	out, err := os.Create(file + ".packed")
	if err != nil {
		return nil, d, err
	}
	defer out.Close()
	if d, err = a.Key.Pack(in, out); err != nil {
		return nil, d, err
	}
	packed, err = os.ReadFile(out.Name())
	return packed, d, err
}
