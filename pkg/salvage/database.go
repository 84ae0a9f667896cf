package salvage

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/salvage/repair"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// database is a database on which entries can be replayed: the db of a member, or a snapshot.
type database struct {
	db    string // path; "": an empty database
	facts snapshot.Facts
	dbErr error // why entries cannot be replayed on it; nil: they can

	revision, compacted int64
	lastKey             int64 // revision of the last record
	comparedFrom        int64 // the values from this revision on were compared with a log; 0: none

	origin repair.Origin // compared with the log of its member

	owner     uint64 // ID of the member whose db it is; 0: it is a snapshot, or empty
	confirmed bool   // a majority of the compared dbs has the same keys

	input *snapshot.Input // only for the base, which may be compressed
}

func (d *database) open(ctx context.Context) (*snapshot.File, error) {
	if d.input != nil {
		return d.input.Open(ctx)
	}
	return snapshot.OpenContext(ctx, d.db)
}

// isAccusedBy reports whether an alarm at the end of a replay is an alarm CORRUPT that may concern this database. An alarm that
// was raised after a snapshot says nothing about it.
func (d *database) isAccusedBy(alarm snapshot.Alarm) bool {
	if d.confirmed || d.owner == 0 && !slices.Contains(d.facts.Alarms, alarm) {
		return false
	}
	return soundness.State{Alarms: []snapshot.Alarm{alarm}, Member: d.owner}.Corrupt()
}

// applied returns the last entry that the db contains.
func (d *database) applied() uint64 { return d.facts.ConsistentIndex }

// term returns the term of the last entry that the db contains, or 0. etcd 3.4 does not update the term that a
// restore has written.
func (d *database) term() uint64 {
	if v, err := semver.NewVersion(d.facts.ClusterVersion); err == nil && v.LessThan(version.V3_5) {
		return 0
	}
	return d.facts.Term
}

// mayServeV2 reports whether the cluster may be older than etcd 3.6, which has no v2 API.
func (d *database) mayServeV2() bool {
	v, err := semver.NewVersion(d.facts.ClusterVersion)
	return err != nil || v.LessThan(version.V3_6)
}

// readDB reads the parts of a db that the election needs.
func readDB(path string) (database, error) {
	d := database{db: path}
	err := d.read()
	if errors.Is(err, snapshot.ErrCorrupt) || errors.Is(err, snapshot.ErrNotSnapshot) || errors.Is(err, fs.ErrNotExist) {
		return database{db: path, dbErr: err}, nil
	}
	return d, err
}

func (d *database) read() error {
	f, err := d.open(context.Background())
	if err != nil {
		return err
	}
	defer f.Close()

	view, err := f.Keyspace()
	if err != nil {
		return err
	}

	d.revision = view.Revision()
	d.compacted = view.Compacted()
	d.lastKey = view.LastKey()
	if d.facts, err = f.Facts(); err != nil {
		return err
	}
	return d.checkCompaction(view.Scheduled(), view.Finished())
}

// checkCompaction returns an error if etcd cannot have written the two marks of a compaction. A mark that is too high
// would give wrong revisions to all replayed entries.
func (d *database) checkCompaction(scheduled, finished int64) error {
	unexplained := scheduled - max(d.lastKey, finished) // deletes that the compaction has removed; each needs an entry
	finishedTooHigh := scheduled > 0 && finished > max(scheduled, d.lastKey)
	scheduledTooHigh := finished > 0 && d.applied() > 0 && unexplained > int64(d.applied())
	if finishedTooHigh || scheduledTooHigh {
		err := fmt.Errorf("%.0wthe database has impossible marks of a compaction: scheduled at revision %d, and finished at %d", snapshot.ErrCorrupt, scheduled, finished)
		return hint.New(err, "add the data directory of another member, or give an older snapshot as --base")
	}
	return nil
}

// checkVersions returns an error if the db was written by a later etcd than the version of the packages here.
func (d *database) checkVersions() error {
	for _, text := range []string{d.facts.ClusterVersion, d.facts.StorageVersion} {
		if err := checkVersion(text); err != nil {
			return fmt.Errorf("%s: %w", d.db, err)
		}
	}
	return nil
}

// checkVersion returns ErrVersion if a cluster version is later than the version of etcd's packages here.
func checkVersion(text string) error {
	newest := semver.New(version.Version)
	v, err := semver.NewVersion(text)
	isLater := err == nil && slices.Compare([]int64{v.Major, v.Minor}, []int64{newest.Major, newest.Minor}) > 0
	if !isLater {
		return nil // an empty text is not a version
	}
	return hint.New(fmt.Errorf("%w: %s", ErrVersion, v),
		"this program can read WALs of etcd up to %d.%d: use a later version of it", newest.Major, newest.Minor)
}

// useBase reads the snapshot on which the user wants to replay the log.
func (e *election) useBase(ctx context.Context, path string) error {
	if path == "" {
		return nil
	}

	d := database{db: path, input: &snapshot.Input{Path: path}}
	err := d.read()
	if err == nil {
		err = d.checkStructure(ctx)
	}
	if err == nil && d.applied() == 0 && d.revision > 1 { // it can still fill holes
		d.dbErr = fmt.Errorf("%w: %s does not contain the index of its last WAL entry: a snapshot from an archive never does", ErrConfig, path)
	}
	if err != nil {
		d.input.Close()
		return badBase(err)
	}

	e.base = &d
	return nil
}

// tryBase returns the error of useBase.
func tryBase(ctx context.Context, path string) error {
	var e election
	defer e.close()
	return e.useBase(ctx, path)
}

func badBase(err error) error {
	return hint.New(fmt.Errorf("the base: %w", err), "give another snapshot of this cluster, written by any save command, or omit --base")
}

// overlap is the maximum number of entries that are compared with the end of the base.
const overlap = 1000

// checkBase returns an error if the base does not belong to the winner's history. It is not enough to compare
// index and term, because a restored cluster counts its entries from the beginning again, and can have the
// same IDs as before. So the last changes in the base must also be in the log.
func (e *election) checkBase(ctx context.Context) error {
	m := e.winner
	if e.base == nil || m.dbErr != nil {
		return nil
	}

	if err := m.checkOwn(); err != nil {
		return err
	}
	for _, other := range e.members {
		if err := compareDBs(&member{Source: Source{Dir: m.db}, own: m.database}, other); err != nil {
			return err
		}
	}

	if err := e.checkOverlap(ctx); err != nil {
		return err
	}
	if err := m.checkBaseOrigin(ctx); err != nil {
		return err
	}

	err := m.checkLog(ctx, m)
	if errors.Is(err, snapshot.ErrCorrupt) {
		return badBase(err)
	}
	return err
}

// checkOverlap returns an error if the base contains nothing that its last entries have written.
func (e *election) checkOverlap(ctx context.Context) error {
	m := e.winner
	from := max(m.log.FirstIndex, m.applied()-min(m.applied(), overlap))
	written, err := m.written(ctx, from, m.applied())
	if err != nil {
		return err
	}

	if len(written) == 0 {
		e.unproven = true
		return nil
	}

	found, err := m.holds(ctx, m.revision-int64(m.applied()-from+1), written)
	if err == nil && !found {
		return conflict("%s ends at entry %d, but contains nothing that entries %d to %d in the WAL of %s have written", m.db, m.applied(), from, m.applied(), m.Dir)
	}
	return err
}

// written returns the pairs of a key and a value that a range of entries may have written.
func (m *member) written(ctx context.Context, from, to uint64) (map[pair]bool, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	pairs := map[pair]bool{}
	log := m.readSteps(ctx, from, to)
	for next := range log.steps {
		datadir.EachOperation(datadir.Operations(next.request), nil, func(op *pb.RequestOp, _ []*pb.Compare) {
			if put := op.GetRequestPut(); put != nil {
				pairs[pairOf(put.Key, put.Value)] = true
			}
		})
	}
	return pairs, log.err
}

// holds reports whether the db contains one of the pairs in a change after a revision.
func (d *database) holds(ctx context.Context, after int64, pairs map[pair]bool) (found bool, err error) {
	f, err := d.open(ctx)
	if err != nil {
		return false, err
	}
	defer f.Close()

	view, err := f.Keyspace()
	if err != nil {
		return false, err
	}

	enough := errors.New("enough")
	err = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if found = pairs[pairOf(c.Key, c.Value)]; found || c.Rev.Main <= after {
			return enough
		}
		return nil
	})
	if errors.Is(err, enough) {
		return found, nil
	}
	return found, f.Explain(err)
}

// pair is a hash of a key and its value.
type pair [sha256.Size]byte

func pairOf(key, value []byte) pair {
	sum := sha256.New()
	_ = binary.Write(sum, binary.BigEndian, int64(len(key)))
	sum.Write(key)
	sum.Write(value)
	return pair(sum.Sum(nil))
}
