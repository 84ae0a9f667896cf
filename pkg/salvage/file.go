package salvage

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
)

// copyTo copies the db to out, or shares its blocks. The db has not changed since its check, because it is locked.
func (d *database) copyTo(ctx context.Context, out *durable.NewFile, p Progress) error {
	if d.db == "" {
		return nil
	}

	src, err := snapshot.OpenStream(d.db)
	if err != nil {
		return err
	}
	defer src.Close()

	file, plain := src.Reader.(*os.File)
	size := src.Size
	if plain {
		if size, err = boltfile.SizeIn(file); err != nil {
			return err
		}
		if err := out.Begin(size); err != nil {
			return err
		}
	}

	p.Start("copying", size)
	defer p.Finish()
	if plain && out.Clone(file) == nil {
		return out.Truncate(size)
	}
	if plain {
		return copyBytes(ctx, out, io.NewSectionReader(file, 0, size), p)
	}

	if err := copyBytes(ctx, out, src, p); err != nil {
		return err
	}
	if size, err = boltfile.SizeIn(out.OS()); err != nil { // without the hash at the end
		return err
	}
	return out.Truncate(size)
}

// copyBytes copies src until its end, or until ctx ends.
func copyBytes(ctx context.Context, dst io.Writer, src io.Reader, p Progress) error {
	buf := make([]byte, 4<<20)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}

		n, err := io.ReadFull(src, buf)
		if _, err := dst.Write(buf[:n]); err != nil {
			return err
		}
		p.Add(int64(n))
		switch err {
		case nil:
		case io.EOF, io.ErrUnexpectedEOF:
			return nil
		default:
			return err
		}
	}
}

// logBytes returns the size of the log files, which is the most that the log can add to the db.
func (m *member) logBytes() (size int64) {
	for _, dir := range m.walDirs {
		files, _ := filepath.Glob(filepath.Join(dir, "*.wal")) // ignore errors, because this is only an estimate
		for _, file := range files {
			if info, err := os.Stat(file); err == nil {
				size += info.Size()
			}
		}
	}
	return size
}

// seal makes a snapshot of the replayed database: it checks the complete database, appends the hash, and
// syncs the file.
func seal(ctx context.Context, out *durable.NewFile, r *Report, p Progress) error {
	size, err := boltfile.SizeIn(out.OS())
	if err != nil {
		return err
	}
	if err := out.Truncate(size); err != nil {
		return err
	}

	f, err := snapshot.OpenAs("the salvaged database", out.Part())
	if err != nil {
		return err
	}
	defer f.Close()

	var meanwhile errgroup.Group
	meanwhile.Go(out.Sync) // most of the file
	meanwhile.Go(func() error { return r.countUnchecked(ctx, out.Part()) })
	if err := errors.Join(verify(ctx, f, r, p), meanwhile.Wait()); err != nil {
		return err
	}

	sum, err := hex.DecodeString(r.SHA256)
	if err != nil {
		return err
	}
	r.Size = size
	if _, err := out.OS().WriteAt(sum, size); err != nil {
		return err
	}
	return out.Sync()
}

// verify checks the result, and sets the fields of the report that describe it.
func verify(ctx context.Context, f *snapshot.File, r *Report, p Progress) error {
	checked, err := f.Verify(ctx, p)
	if err != nil {
		return err
	}
	for _, finding := range checked.Findings {
		if finding.Severity == snapshot.Error {
			return fmt.Errorf("%w: the result does not pass verification: %s: %s", ErrReplay, finding.Where, finding.What)
		}
	}

	facts, err := f.Facts()
	if err != nil {
		return err
	}
	view, err := f.Keyspace()
	if err != nil {
		return err
	}

	if facts.ConsistentIndex != r.AppliedIndex {
		return fmt.Errorf("%w: the result ends at entry %d, not %d", ErrReplay, facts.ConsistentIndex, r.AppliedIndex)
	}

	r.SHA256 = checked.SHA256
	r.FileSHA256 = f.Sums().File
	r.Revision = view.Revision()
	r.Compacted = view.Compacted()
	r.setMembers(facts.Members)
	return nil
}
