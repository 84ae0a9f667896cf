package restore

import (
	"context"
	"encoding/hex"
	"io"
	"os"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// Raise raises the revision in a snapshot, so that other programs can restore it without doing this themselves.
// It changes file, which no other program may use yet, and writes a correct SHA-256 to its end. It does not
// check the previous SHA-256, and file needs none. It also removes the lock of an unfinished restore, and each alarm
// CORRUPT that is for another member than Member, or that AllowCorrupt accepts. It keeps the other alarms.
//
// Of cfg, it only uses Path, which is the name in messages, Bump, MarkCompacted, Seen, Member, AllowCorrupt and FS.
// The modes that choose the bump raise the revision by at least [revision.Margin], because the cluster may continue
// to write until the snapshot is restored.
func Raise(ctx context.Context, file *os.File, cfg Config) (Snapshot, Revision, error) {
	c := Config{Path: cfg.Path, Cluster: &membership.Cluster{}, Bump: cfg.Bump, MarkCompacted: cfg.MarkCompacted, Seen: cfg.Seen, FS: cfg.FS}
	c.Member = cfg.Member
	c.AllowCorrupt = cfg.AllowCorrupt
	r := &run{Config: c, plan: c.describe()}
	if err := r.raise(file); err != nil {
		return Snapshot{}, Revision{}, r.explain(err)
	}
	err := r.seal(ctx, file)
	return r.plan.Snapshot, r.plan.Revision, r.explain(err)
}

// raise changes the database, and removes everything after it.
func (r *run) raise(file *os.File) error {
	d, err := r.decideRaise(file.Name())
	if err != nil {
		return err
	}

	if err := file.Truncate(r.plan.Snapshot.Size); err != nil {
		return err
	}

	if !d.mark && !d.locked && !slices.ContainsFunc(d.state.Alarms, d.state.Drops) { // nothing to edit
		return nil
	}
	if err := r.editWith(file.Name(), d, r.lock, r.bump, dropCorrupt); err != nil {
		return err
	}

	size, err := boltfile.SizeIn(file)
	if err != nil {
		return err
	}
	r.plan.Snapshot.Size = size
	return file.Truncate(size)
}

// decideRaise decides how far to raise the revision of the snapshot at path.
func (r *run) decideRaise(path string) (decision, error) {
	f, err := snapshot.OpenAs(r.Path, path)
	if err != nil {
		return decision{}, err
	}
	defer f.Close()

	kubernetes := (*snapshot.File).Kubernetes
	if r.Bump.Mode == BumpBy { // the revision does not depend on it
		kubernetes = (*snapshot.File).BeginsAsKubernetes
	}
	d, err := r.choose(f, time.Now(), kubernetes)
	if err != nil {
		return decision{}, err
	}

	if p := &d.proof; r.Bump.Mode != BumpBy && p.First < p.Highest+revision.Margin {
		p.First = p.Highest + revision.Margin
		p.Floor = false
		p.Bump = uint64(p.First - p.Snapshot)
		d.compacted = p.First
	}

	r.plan.setDecision(f, d)
	return d, nil
}

// seal appends the SHA-256 of the database in file.
func (r *run) seal(ctx context.Context, file *os.File) error {
	f, err := snapshot.OpenAs(r.Path, file.Name())
	if err != nil {
		return err
	}
	defer f.Close()

	sum, _, err := f.Digest(ctx)
	if err != nil {
		return err
	}
	r.plan.Snapshot.SHA256 = sum
	r.plan.Snapshot.Trailer = snapshot.TrailerMatched

	trailer, err := hex.DecodeString(sum)
	if err != nil {
		return err
	}
	if _, err := file.Seek(0, io.SeekEnd); err != nil {
		return err
	}
	_, err = file.Write(trailer)
	return err
}
