package repair

import (
	"slices"
	"sync"
)

// supersededUpTo returns a function that reports whether a compaction at a revision removes a record: it is a deletion,
// or any page has a later record of its key.
func (r *Remains) supersededUpTo(revision int64) func(record) bool {
	latest := sync.OnceValue(func() []position {
		latest := make([]position, len(r.names))
		for rec := range r.records() {
			if rec.main <= revision && latest[rec.key].before(rec.position) {
				latest[rec.key] = rec.position
			}
		}
		return latest
	})
	return func(rec record) bool {
		compactedNonPut := rec.main < revision && !rec.isPut()
		return compactedNonPut || rec.before(latest()[rec.key])
	}
}

// emptied returns ranges up to a revision from which a compaction has removed all records: those between two records of
// a leaf, and between two leaves of a branch.
func (r *Remains) emptied(holes spans, revision int64) spans {
	var all spans
	add := func(a, b position) {
		if in := (span{a.next(), b}); b.main <= revision+1 && holes.find(in) >= 0 {
			all = append(all, in)
		}
	}

	for f, n := range r.nodes() {
		for i := 1; n.intact && i < len(n.records); i++ {
			add(n.records[i-1].position, n.records[i].position)
		}
		for i := 1; i < len(n.children); i++ {
			if left := f.child(n.children[i-1]); left != nil && left.records != nil {
				add(left.last(), n.children[i].first)
			}
		}
	}
	return union(all)
}

// adoptOrphans fills the holes with records from unreachable leaves and from the older snapshot.
// Free pages keep a deleted key longer than its deletion. So it leaves out each record whose removal any page shows.
func (p *Plan) adoptOrphans() {
	superseded := p.supersededUpTo(p.root.finished)
	emptied := p.emptied(p.holes, p.root.compacted)
	removed := func(rec record) bool { return superseded(rec) || emptied.has(rec.position) }

	var fresh, stale []*record
	for _, n := range p.nodes() {
		if n.records == nil || p.holes.find(span{n.first(), n.last().next()}) < 0 {
			continue
		}

		list := &stale
		if !slices.ContainsFunc(n.records, removed) {
			list = &fresh
		}
		for i := range n.records {
			*list = append(*list, &n.records[i])
		}
	}

	var older []*record
	if at := p.olderRoot(); at != nil {
		older = p.follow(at).records
	}
	adopted := slices.DeleteFunc(slices.Concat(older, fresh, stale), func(rec *record) bool {
		if !p.holes.has(rec.position) || rec.garbled {
			return true
		}
		return !rec.deletion && removed(*rec)
	})

	intact := slices.DeleteFunc(slices.Clone(adopted), func(rec *record) bool { return rec.torn })
	p.kept = sorted(p.kept, intact, adopted)
	p.closeHoles()
}

// closeHoles removes the holes above the compaction that now have consecutive revisions. If a hole begins within a
// revision, only a record at that position shows that the revision continues.
func (p *Plan) closeHoles() {
	open := spans{{to: position{main: p.root.compacted + 1}}}
	for _, hole := range p.holes {
		if hole.from.sub > 0 && len(within(p.kept, span{hole.from, hole.from.next()})) == 0 {
			open = append(open, span{hole.from, position{main: hole.from.main + 1}})
		}
	}
	p.holes = p.holes.without(union(gaps(p.kept, p.root.compacted), open).rest())
}
