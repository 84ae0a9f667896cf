package restore

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
)

// fill writes the dbs of all members, which are identical.
func (r *run) fill(ctx context.Context, dbs []*durable.File) error {
	copies := dbs[:1:1] // all other dbs share the blocks of the first one, if the file system supports it
	for _, f := range dbs[1:] {
		if f.Clone(dbs[0].File) != nil { // both files are empty: this only tests the file system
			copies = append(copies, f)
		}
	}

	var err error
	var from int64 // up to this offset, the copies already have their content
	switch {
	case r.Make != nil:
		err = r.fillWithMake(ctx, dbs[0])
	case r.Compact:
		err = r.fillCompact(ctx)
	default:
		from, err = r.fillCopy(ctx, copies)
	}
	if err != nil {
		return err
	}

	if r.mismatch != "" {
		r.plan.Notes = append(r.plan.Notes, r.mismatch)
	}

	size, err := boltfile.SizeIn(dbs[0].File)
	if err != nil {
		return err
	}
	if err := dbs[0].Truncate(size); err != nil {
		return err
	}

	for i, f := range dbs {
		switch {
		case i == 0:
		case slices.Contains(copies, f):
			err = r.copyRest(f, dbs[0].File, from, size)
		default:
			err = f.Clone(dbs[0].File)
		}
		if err == nil {
			err = r.readBack(f.Name())
		}
		if err != nil {
			return err
		}
		r.plan.Members[i].Size = size
	}
	return nil
}

// fillCopy copies the snapshot to dbs, and edits the first of them. It returns the offset after the last page
// in use, because the edits are appended there. The copied db can be larger, with free space at its end.
func (r *run) fillCopy(ctx context.Context, dbs []*durable.File) (appended int64, err error) {
	size, d, err := r.copySnapshot(ctx, dbs)
	if err != nil {
		return 0, err
	}
	r.plan.Snapshot.Size = size

	if err := r.checkReadable(dbs[0].Name()); err != nil {
		return 0, err
	}
	if err := r.acceptDigest(d); err != nil {
		return 0, err
	}

	decided, err := r.inspect(ctx, dbs[0].Name(), d.mayBeKubernetes)
	if err != nil {
		return 0, err
	}

	if appended, err = boltfile.SizeIn(dbs[0].File); err != nil {
		return 0, err
	}
	return appended, r.edit(dbs[0].Name(), decided)
}

// checkReadable checks that the snapshot can be opened, so that such errors are reported before a wrong hash.
func (r *run) checkReadable(path string) error {
	f, err := snapshot.OpenAs(r.Path, path)
	if err != nil {
		return err
	}
	return f.Close()
}

// fillWithMake lets [Config.Make] write the first db, and then checks and edits it. There is no snapshot, and so no hash to check.
func (r *run) fillWithMake(ctx context.Context, db *durable.File) error {
	if err := r.Make(ctx, db, db.File); err != nil {
		return err
	}
	const mayBeKubernetes = true // unlike a copied snapshot, this content was not searched for objects
	decided, err := r.inspect(ctx, db.Name(), mayBeKubernetes)
	if err != nil {
		return err
	}
	return r.edit(db.Name(), decided)
}

// copySnapshot reads the snapshot once, to hash it and to write all copies. If the snapshot is a file, the
// kernel makes the first copy, which shares the blocks of the file if possible. Then this copy is read
// instead of the file. So the hash is correct even if another program changes the file meanwhile.
func (r *run) copySnapshot(ctx context.Context, dbs []*durable.File) (size int64, d digest, err error) {
	src, err := r.source()
	if err != nil {
		return 0, digest{}, err
	}
	defer src.Close()

	if stated := wrapping.StatedSize(src.Reader); stated > 0 { // a plain file was measured before
		if err := r.measure(stated); err != nil {
			return 0, digest{}, err
		}
	}

	r.Progress.Start("restoring", src.Size)
	defer r.Progress.Finish()
	file, ok := src.Reader.(*os.File)
	switch {
	case !ok:
		size, d, err = copyAll(ctx, src, dbs, r.Progress)
	case dbs[0].Clone(file) == nil:
		task.DropFromPageCache(file) // the copy has its own pages in the cache
		size, d, err = copyAll(ctx, dbs[0].File, dbs[1:], r.Progress)
	default:
		size, d, err = copyAll(ctx, &copied{from: file, to: dbs[0]}, dbs[1:], r.Progress)
	}
	if err != nil {
		return 0, digest{}, err
	}

	if size == 0 {
		return 0, digest{}, hint.New(fmt.Errorf("%w: %s is empty", snapshot.ErrNotSnapshot, r.Path), "check the program that should have written it")
	}

	for _, f := range dbs {
		if err := f.Truncate(size); err != nil {
			return 0, digest{}, err
		}
	}
	return size, d, nil
}

// fillCompact writes the live records of the snapshot to the first db.
func (r *run) fillCompact(ctx context.Context) error {
	f, err := r.open(ctx)
	if err != nil {
		return err
	}
	defer f.Close()

	if !f.HasTrailer() {
		if err := r.acceptTrailer(digest{state: snapshot.TrailerMissing}); err != nil {
			return err
		}
	}

	d, err := r.decide(f, r.now, (*snapshot.File).Kubernetes)
	if err != nil {
		return err
	}
	r.plan.setDecision(f, d)

	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.check(ctx, f) })
	g.Go(func() error { return r.compact(ctx, f, r.members[0].db(), d) })
	if err := g.Wait(); err != nil {
		return err
	}
	return f.Unchanged() // only then the hash belongs to the data that was written
}

// check reads the complete snapshot, and returns an error if its digest is not accepted, or if it is damaged.
func (r *run) check(ctx context.Context, f *snapshot.File) error {
	structure := make(chan error, 1)
	go func() { structure <- f.CheckStructure(ctx, nil) }()
	hashErr := r.hash(ctx, f)
	structureErr := <-structure // wait even after an error, because the caller closes f

	if hashErr != nil {
		return hashErr
	}
	return structureErr
}

// hash reads the complete snapshot, and returns an error if its digest is not accepted.
func (r *run) hash(ctx context.Context, f *snapshot.File) error {
	sum, state, err := f.Digest(ctx)
	if err != nil {
		return err
	}
	claimed := ""
	if state == snapshot.TrailerMismatched {
		if claimed, err = f.ClaimedSHA256(); err != nil {
			return err
		}
	}
	return r.acceptDigest(digest{sum: sum, claimed: claimed, state: state})
}

// acceptDigest records the digest. It returns an error if the digest is not accepted.
func (r *run) acceptDigest(d digest) error {
	r.plan.Snapshot.SHA256 = d.sum
	r.plan.Snapshot.Trailer = d.state
	if err := r.acceptSum(d.sum); err != nil {
		return err
	}
	return r.acceptTrailer(d)
}

// acceptSum returns an error if the snapshot is not the expected one.
func (r *run) acceptSum(sum string) error {
	if r.ExpectSHA256 == "" || strings.EqualFold(r.ExpectSHA256, sum) {
		return nil
	}
	return hint.New(fmt.Errorf("%w: the SHA-256 of the database in %s is %s, but %s is expected", ErrOther, r.Path, sum, r.ExpectSHA256),
		"all members need the same snapshot; compare with verify, not sha256sum")
}

// acceptTrailer returns an error if the snapshot has no hash or a wrong one, unless SkipHashCheck is set.
func (r *run) acceptTrailer(d digest) error {
	if !r.SkipHashCheck {
		if d.claimed != "" {
			return snapshot.MismatchError(r.Path, d.claimed, d.sum)
		}
		return snapshot.TrailerError(r.Path, d.state)
	}
	if d.claimed != "" {
		r.mismatch = fmt.Sprintf("warning: the hash of the snapshot is wrong: expected sha256 %s, got %s; every page is intact, "+
			"but changed bits in values cannot be detected (--skip-hash-check)", d.claimed, d.sum)
	}
	return nil
}

// inspect opens the copy of the snapshot, and makes the decisions for it. It first checks all pages, even
// if the hash is correct: etcd computes the hash while it sends a snapshot, so the hash includes earlier damage.
func (r *run) inspect(ctx context.Context, path string, mayBeKubernetes bool) (decision, error) {
	f, err := snapshot.OpenAs(r.Path, path)
	if err != nil {
		return decision{}, err
	}
	defer f.Close()

	if err := f.CheckStructure(ctx, r.Progress); err != nil {
		return decision{}, err
	}

	kubernetes := (*snapshot.File).BeginsAsKubernetes
	if mayBeKubernetes {
		kubernetes = (*snapshot.File).Kubernetes
	}
	d, err := r.decide(f, r.now, kubernetes)
	if err != nil {
		return decision{}, err
	}

	size := r.plan.Snapshot.Size
	r.plan.setDecision(f, d)
	if r.Make == nil { // report the size of the original, not of the copy
		r.plan.Snapshot.Size = size
	}
	return d, nil
}

// copyRest completes a copy that already has the content of the snapshot. The edits have only changed the two
// meta pages, and appended pages.
func (r *run) copyRest(dst *durable.File, src *os.File, from, size int64) error {
	r.FS.At("write", dst.Name())
	ranges := [][2]int64{{from, size}}
	if from > 0 {
		ranges = append(ranges, [2]int64{0, min(2*boltfile.MaxPageSize, from)})
	}
	for _, rg := range ranges {
		w := io.NewOffsetWriter(dst.File, rg[0])
		if _, err := io.Copy(w, io.NewSectionReader(src, rg[0], rg[1]-rg[0])); err != nil {
			return err
		}
	}
	return dst.Truncate(size)
}

// readBack opens the finished db as etcd would. It returns an error if the content differs from the plan.
func (r *run) readBack(path string) error {
	f, err := snapshot.OpenAs(r.Path, path)
	if err != nil {
		return err
	}
	defer f.Close()

	facts, err := f.Facts()
	if err != nil {
		return err
	}
	view, err := f.Keyspace()
	if err != nil {
		return err
	}

	var ids []uint64
	for _, m := range facts.Members {
		ids = append(ids, m.ID)
	}
	want := append(r.Cluster.Voters(), r.Cluster.Learners()...)
	slices.Sort(ids)
	slices.Sort(want)

	switch {
	case !slices.Equal(ids, want):
		return fmt.Errorf("%w: the edited db has members %x, not %x", snapshot.ErrCorrupt, ids, want)
	case facts.ConsistentIndex != datadir.InitialIndex(r.Cluster):
		return fmt.Errorf("%w: the edited db ends at log entry %d", snapshot.ErrCorrupt, facts.ConsistentIndex)
	case view.Revision() != r.plan.Revision.Restored:
		return fmt.Errorf("%w: the edited db is at revision %d, not %d", snapshot.ErrCorrupt, view.Revision(), r.plan.Revision.Restored)
	}
	return nil
}
