package repair

import (
	"context"
	"hash/maphash"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// If a power cut loses the end of the log but not the database, a single member starts again. Its new entries get the indexes of
// the lost ones, so etcd skips them, and then serves normally. Up to there, the log does not describe the database.

// Since returns the summary of a log without the entries before first.
func Since(log *datadir.Info, first uint64) *datadir.Info {
	later := *log
	later.FirstIndex = max(log.FirstIndex, min(first, log.LastIndex+1))
	return &later
}

// restart is the part of a history between the last anchor of one term and the first anchor of the next one.
// An anchor is a revision whose log entry is known.
type restart struct {
	before, after anchor
	unlogged      []record // puts between the anchors that no entry explains
}

// AppliedFrom returns the first entry that etcd has provably applied after it has skipped some. It returns 0 if the database
// at path shows no skipped entries. Their sign is a put at a restart that is neither in the log nor a damaged copy of a
// logged put.
func AppliedFrom(ctx context.Context, path string, log *Log) (index uint64, err error) {
	if firstTerm, _ := log.Info.TermOf(log.Info.FirstIndex); firstTerm == log.Info.LastTerm {
		return 0, nil
	}

	err = probe(path, func(r *Remains, f *file) error {
		if err := r.load(ctx, f, log); err != nil {
			return err
		}

		for _, at := range r.restarts() {
			if err := ctx.Err(); err != nil {
				return err
			}

			at.unlogged = r.unloggedPuts(at)
			if err := r.dropDamagedCopies(ctx, &at); err != nil {
				return err
			}
			if len(at.unlogged) > 0 {
				index = at.after.index
				return nil
			}
		}
		return nil
	})
	return index, err
}

// restarts returns the changes of the term, the newest first.
func (r *Remains) restarts() (all []restart) {
	writes := r.uniqueWrites(r.log.puts)
	for i := 1; i < len(writes); i++ {
		termBefore, _ := r.log.Info.TermOf(writes[i].index)
		termAfter, _ := r.log.Info.TermOf(writes[i-1].index)
		if termBefore < termAfter && writes[i].revision+1 < writes[i-1].revision {
			all = append(all, restart{before: writes[i], after: writes[i-1]})
		}
	}
	return all
}

// unloggedPuts returns the puts between the anchors of a restart that the log lacks. It searches all pages, also free ones,
// and can return a put several times.
//
// Free pages that came with a snapshot can have another history. So a put only counts if its leaf, or a leaf with the same
// parent, also has a write of the log.
func (r *Remains) unloggedPuts(at restart) (unlogged []record) {
	for f, n := range r.nodes() {
		if !n.intact || n.first().main >= at.after.revision {
			continue
		}

		var found []record
		sameHistory := false
		for _, l := range f.directLeaves(n) {
			if l.last().main < at.before.revision {
				continue
			}
			for _, rec := range l.records {
				if rec.logged {
					sameHistory = true
					continue
				}
				between := rec.main > at.before.revision && rec.main < at.after.revision
				mayBeLogged := r.log.puts.keepsValue[rec.key] // a put with ignore_value can explain any value
				if between && rec.isPut() && !mayBeLogged {
					found = append(found, rec)
				}
			}
		}

		if sameHistory {
			unlogged = append(unlogged, found...)
		}
	}
	return unlogged
}

// dropDamagedCopies removes the records from at.unlogged that a torn page can have made of a put.
func (r *Remains) dropDamagedCopies(ctx context.Context, at *restart) error {
	if len(at.unlogged) == 0 {
		return nil
	}

	return r.log.Each(ctx, func(index uint64, request *pb.InternalRaftRequest) {
		if index <= at.before.index || index >= at.after.index {
			return
		}

		datadir.EachOperation(datadir.Operations(request), nil, func(op *pb.RequestOp, conditions []*pb.Compare) {
			if put := op.GetRequestPut(); put != nil {
				expected := datadir.ExpectedRevision(conditions, put.Key) // a skipped update expects the lost one
				at.unlogged = slices.DeleteFunc(at.unlogged, func(rec record) bool { return expected < rec.main && r.resembles(rec, put) })
			}
		})
	})
}

// resembles reports whether a record has the sizes of a put, and its key or its value.
func (r *Remains) resembles(rec record, put *pb.PutRequest) bool {
	kv := rec.keyValue()
	if len(kv.Key) != len(put.Key) || len(kv.Value) != len(put.Value) {
		return false
	}
	return slices.Equal(kv.Key, put.Key) || rec.value == maphash.Bytes(r.seed, put.Value)
}
