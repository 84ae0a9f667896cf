package repair

import (
	"context"
	"fmt"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/internal/db/logentry"
	"github.com/etcd-restore/etcd-restore/pkg/schema"
)

// minUnreached is the number of impossible revisions that clients must expect before they count. Any client can expect a wrong one.
const minUnreached = 4

// maxSafeRevision stands for any revision. It is the highest integer that all readers of JSON keep exact.
const maxSafeRevision = 1<<53 - 1

// Emptied returns a report if a database at an entry and a revision has replaced the one for which the log was written, or nil.
// If the database is deleted soon after a restore, etcd 3.4 creates an empty one, and applies the log to it. Both then agree,
// but the transactions expect revisions that this database has never had.
func Emptied(ctx context.Context, log *Log, applied uint64, revision int64) (*schema.Loss, error) {
	if !beginsWithRestore(log.Info) || revision > 1+int64(applied) { // an entry creates one revision at most
		return nil, nil
	}
	loss := newLoss(revision)
	const advice = "it may have been deleted, so look for the old one or a snapshot"
	if applied == 0 { // a restore stores an index
		loss.StaleBefore = maxSafeRevision
		loss.Doubts = []string{"the log begins with a restore, but the database is new: " + advice}
		return loss, nil
	}
	unreached := map[int64]bool{}
	err := log.Each(ctx, func(index uint64, r *pb.InternalRaftRequest) {
		reachable := revision + int64(index-min(index, applied))
		for _, c := range r.Txn.GetCompare() {
			if expected := logentry.ExpectedRevision([]*pb.Compare{c}, c.Key); expected > reachable && expected < maxRevision {
				unreached[expected] = true
			}
		}
	})
	if err != nil || len(unreached) < minUnreached {
		return nil, err
	}
	highest := slices.Max(slices.Collect(maps.Keys(unreached)))
	loss.StaleBefore = highest + int64(log.Info.LastIndex)
	loss.Doubts = []string{fmt.Sprintf("clients have seen revision %d, but the database has %d: %s", highest, revision, advice)}
	return loss, nil
}
