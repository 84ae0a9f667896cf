package repair

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// ErrForeign is returned for a snapshot that does not provably have the history of the damaged databases.
var ErrForeign = errors.New("it has another history than the damaged member, or is from before a restore")

// AddOlder scans an intact, older snapshot, whose records may fill holes. Call it after ReadLog.
func (r *Remains) AddOlder(ctx context.Context, name string, db *os.File) (err error) {
	if r.older, err = r.scan(ctx, name, db); err != nil {
		return err
	}
	return r.guard(func() error {
		if at := r.olderRoot(); at == nil || !r.sharesHistory(at) {
			return ErrForeign
		}
		return nil
	})
}

// olderRoot returns the root of the older snapshot, or nil.
func (r *Remains) olderRoot() *root {
	if r.older == nil {
		return nil
	}
	if i := slices.IndexFunc(r.older.roots, func(at *root) bool { return at.current }); i >= 0 {
		return r.older.roots[i]
	}
	return nil
}

// sharesHistory reports whether the newest position that both have has the same record. Histories that a restore has
// separated only differ at their ends. Without a common position, the snapshot must list the member of the log.
func (r *Remains) sharesHistory(older *root) bool {
	records := r.follow(older).records
	var newest position
	same := false // any copy of the record at newest equals the record in the snapshot
	for rec := range r.records() {
		if !rec.isPut() || rec.garbled || rec.before(newest) {
			continue
		}
		for _, other := range within(records, span{rec.position, rec.next()}) {
			if rec.position != newest {
				newest = rec.position
				same = false
			}
			if other.key == rec.key && other.value == rec.value {
				same = true
			}
		}
	}

	if newest == (position{}) && r.log.Log != nil {
		members, _ := older.bucket(schema.MembersBucket)
		return members[schema.MemberKey(r.log.Info.MemberID)] != nil
	}
	return same
}

// precedesLog reports whether the older snapshot has a later index than the log, but none of its values. Then it is from
// before a restore, and its index belongs to another log.
func (r *Remains) precedesLog(older *root) bool {
	logged := func(rec *record) bool { return r.log.puts.entry[write{rec.key, rec.value}] != 0 }
	if older.index <= r.log.last || len(r.log.puts.entry) == 0 {
		return false
	}
	return r.log.hasBeginning() && !slices.ContainsFunc(r.follow(older).records, logged)
}
