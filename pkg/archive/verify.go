package archive

import (
	"context"
	"errors"
	"fmt"
	"os"

	"go.etcd.io/bbolt"

	"github.com/etcd-restore/etcd-restore/pkg/internal/hint"
	"github.com/etcd-restore/etcd-restore/pkg/internal/ioerr"
	"github.com/etcd-restore/etcd-restore/pkg/schema"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Verdict is the result of Verify for a base and the changes after it. Err is ErrForged or ErrGap if data is
// damaged or missing, and ErrKey if it is not encrypted for the key. After any other error, the data may be
// intact.
type Verdict struct {
	Line     string `json:"line"`
	Base     string `json:"base"`
	From     int64  `json:"from"`
	To       int64  `json:"to"`               // the last revision that could be rebuilt
	HashKV   uint32 `json:"hashKV"`           // hash at the compared revision
	Compared int64  `json:"comparedRevision"` // revision at which HashKV was compared with a snapshot, usually of another member
	Err      error  `json:"-"`
}

// Verify rebuilds everything, and calls report with the result for each base when it is done (A4). It
// compares the state after the last change with the next base, which was taken from another member: the
// chain value and the hash that etcd computes must be equal. If no base follows, it compares the snapshot
// with its own description.
func (a *Archive) Verify(ctx context.Context, p Progress, report func(Verdict)) error {
	lines, err := a.Lines(ctx)
	if err != nil {
		return err
	}
	// Check the key first, because with a wrong one all objects would look damaged.
	newest := lines[len(lines)-1]
	if _, err := a.ReadBase(ctx, newest.Bases[len(newest.Bases)-1]); err != nil {
		return err
	}
	if a.Key.Encrypts() && !a.Key.Reads() {
		return writesOnly()
	}
	for _, l := range lines {
		for i, f := range l.Bases {
			var next *Folder
			if i+1 < len(l.Bases) {
				next = l.Bases[i+1]
			}
			v := a.verify(ctx, f, next, p)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			report(v)
		}
	}
	return nil
}

func (a *Archive) verify(ctx context.Context, f, next *Folder, p Progress) Verdict {
	v := Verdict{Line: f.Line, Base: f.Name, From: f.Revision}
	v.Err = a.withTempFile(f.Name, func(file *os.File) error {
		var reached Link // chain value of the changes at the revision of the next base
		base, err := a.ReadBase(ctx, f)
		if err != nil {
			return err
		}
		v.To = base.At.Revision
		past, err := a.recall(ctx, f, base, Moment{}, p, true, func(l Link) {
			v.To = l.Revision
			if next != nil && l.Revision == next.Revision {
				reached = l
			}
		})
		if err != nil {
			return err
		}
		defer past.Close()
		if err := past.Make(ctx, file, file); err != nil {
			return err
		}
		if next != nil && next.Revision <= v.To {
			if base, err = a.ReadBase(ctx, next); err != nil {
				return err
			}
		}
		v.Compared = base.At.Revision
		if reached != (Link{}) && reached != base.At {
			return fmt.Errorf("%w: the changes lead to a different state than the next base", ErrForged)
		}
		v.HashKV, err = hashAt(ctx, file.Name(), base)
		err = asForged(err)
		if err == nil && v.HashKV != base.HashKV {
			err = fmt.Errorf("%w: revision %d has hash %x, but a member had %x", ErrForged, base.At.Revision, v.HashKV, base.HashKV)
		}
		return err
	})
	return v
}

// hashAt returns the hash of a database at the revision of b, as if etcd had compacted at b.Compacted.
func hashAt(ctx context.Context, file string, b Base) (uint32, error) {
	db, err := bbolt.Open(file, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	if err != nil {
		return 0, fmt.Errorf("open %s: %w", file, err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		if b.Compacted <= 1 { // it was never compacted
			return nil
		}
		return tx.Bucket([]byte(schema.MetaBucket)).Put([]byte(schema.ScheduledCompactKey), schema.Revision{Main: b.Compacted}.Key())
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return 0, err
	}
	s, err := snapshot.OpenContext(ctx, file)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	h, err := s.HashKV(ctx, b.At.Revision, nil)
	return h.Hash, err
}

// withTempFile calls use with a temporary file. name describes its content in errors.
func (a *Archive) withTempFile(name string, use func(*os.File) error) error {
	tmp, err := os.CreateTemp("", "etcd-archive-*.db")
	if err != nil {
		return hint.New(fmt.Errorf("create a temporary file for %s: %w", name, err), "set TMPDIR to a directory that you may write to")
	}
	defer os.Remove(tmp.Name())
	defer tmp.Close()
	return ioerr.NoRoom(use(tmp))
}
