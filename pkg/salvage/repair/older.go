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

// keepOlder keeps all records of the older snapshot, and the later ones of the pages up to an anchor. So holes below the
// compaction do not matter, which no other tree can fill. It returns false unless the pages or the log continue the snapshot.
func (p *Plan) keepOlder() bool {
	older := p.olderRoot()
	if older == nil || !p.log.continues(p.root) || len(p.log.anchors) == 0 || !p.isExact(older) {
		return false
	}

	records := p.follow(older).records
	end := max(records[len(records)-1].main, older.compacted)
	if end > p.log.highest() {
		return false
	}

	t := tree{records: records, holes: spans{{position{main: end + 1}, everything().to}}}
	for _, other := range p.roots {
		t = t.fill(p.follow(other), max(end, other.compacted))
	}
	a, found := p.log.anchorBefore(t.holes[0].from.main, p.root.index)
	if !found || a.revision < older.compacted {
		a, found = p.log.anchorOf(within(records, span{position{main: end}, everything().to}))
	}
	if !found || a.index > p.root.index {
		return false
	}

	p.takeCompaction(older, t)
	p.cut(a)
	return true
}

// isExact reports whether a snapshot has all records of a state that the cluster has had, and has at least one.
func (r *Remains) isExact(at *root) bool {
	t := r.follow(at)
	loss, _ := at.bucket(schema.LossBucket)
	garbled := slices.ContainsFunc(t.records, func(rec *record) bool { return rec.garbled })
	return t.whole() && !t.stale && len(t.records) > 0 && len(loss) == 0 && !garbled
}

// takeCompaction replaces the plan's root by one with a tree, and with the marks of the compaction in the older snapshot.
func (p *Plan) takeCompaction(older *root, t tree) {
	joined := *p.root
	joined.tree = &t
	joined.compacted = older.compacted
	joined.finished = older.finished

	p.root = &joined
	p.onOlder = true
	p.kept = t.records
	p.holes = t.holes

	marks, _ := older.bucket(schema.MetaBucket)
	meta := p.buckets[schema.MetaBucket]
	for _, name := range []string{schema.ScheduledCompactKey, schema.FinishedCompactKey} {
		delete(meta, name)
		if marks[name] != nil {
			meta[name] = marks[name]
		}
	}
}

// anchorOf returns the anchor of a revision that no page has, given its records. The log must lead from it to the last anchor.
func (s *summary) anchorOf(records []*record) (a anchor, found bool) {
	for _, rec := range records {
		a = anchor{rec.main, s.puts.entry[write{rec.key, rec.value}]}
		unique := a.index != 0 && rec.isPut() && !s.puts.keepsValue[rec.key]
		if unique && s.leads(a, s.anchors[len(s.anchors)-1]) {
			return a, true
		}
	}
	return anchor{}, false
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
