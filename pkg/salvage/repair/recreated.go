package repair

import (
	"context"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// minUnreached is the number of impossible revisions that clients must expect before they count. Any client can expect a wrong one.
const minUnreached = 4

// maxSafeRevision stands for any revision. It is the highest integer that all readers of JSON keep exact.
const maxSafeRevision = 1<<53 - 1

// LossIfRecreated returns a report if etcd appears to have replaced a restored database with an empty one, and otherwise nil.
// applied and revision are the last entry and the revision of the present database.
//
// If the database is deleted soon after a restore, etcd 3.4 creates an empty one, and applies the log to it. Both then agree,
// but the transactions expect revisions that this database has never had.
func LossIfRecreated(ctx context.Context, log *Log, applied uint64, revision int64) (*schema.Loss, error) {
	mayHaveBegunEmpty := revision <= 1+int64(applied) // an empty etcd is at revision 1, and an entry adds one at most
	if !beginsWithRestore(log.Info) || !mayHaveBegunEmpty {
		return nil, nil
	}

	loss := newLoss(revision)
	const advice = "it may have been deleted, so look for the old one or a snapshot"
	if applied == 0 { // a restore stores an index
		loss.StaleBefore = maxSafeRevision // any key may be missing
		loss.Doubts = []string{"the WAL begins with a restore, but the database is new: " + advice}
		return loss, nil
	}

	unreached := map[int64]bool{}
	err := log.Each(ctx, func(index uint64, r *pb.InternalRaftRequest) {
		unapplied := index - min(index, applied)
		reachable := revision + int64(unapplied)
		for _, c := range r.Txn.GetCompare() {
			expected := datadir.ExpectedRevision([]*pb.Compare{c}, c.Key)
			realistic := expected < maxRevision
			if realistic && expected > reachable {
				unreached[expected] = true
			}
		}
	})
	if err != nil {
		return nil, err
	}
	if len(unreached) < minUnreached {
		return nil, nil
	}

	highest := slices.Max(slices.Collect(maps.Keys(unreached)))
	// Any key of the deleted database may be missing. Its last revision is unknown, so allow one more for each entry.
	loss.StaleBefore = highest + int64(log.Info.LastIndex)
	loss.Doubts = []string{fmt.Sprintf("clients have seen revision %d, but the database has %d: %s", highest, revision, advice)}
	return loss, nil
}
