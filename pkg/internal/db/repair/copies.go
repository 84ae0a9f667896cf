package repair

import "slices"

// compareCopies compares the records that several members, or a member and the older snapshot, have. It marks those in
// the minority as garbled. If there is no majority, it adds the key to r.disputed.
func (r *Remains) compareCopies(roots []*root) {
	var trees [][]*record
	for _, f := range r.files {
		if i := slices.IndexFunc(roots, func(at *root) bool { return at.file == f && len(r.follow(at).records) > 0 }); i >= 0 {
			trees = append(trees, r.follow(roots[i]).records)
		}
	}
	if older := r.olderRoot(); older != nil { // it counts twice, because it is from before the damage
		trees = append(trees, r.follow(older).records, r.follow(older).records)
	}
	if len(trees) < 2 {
		return
	}
	for _, records := range trees {
		for _, rec := range records {
			if lead := votes(trees, rec); lead < 0 {
				rec.garbled = true
			} else if lead == 0 {
				r.disputed = append(r.disputed, rec.key)
			}
		}
	}
	for _, at := range roots {
		at.tree = nil // garbled records are holes
	}
}

// votes returns the number of trees that have a record, minus the number of trees that have another one in its place.
func votes(trees [][]*record, rec *record) (lead int) {
	for _, records := range trees {
		for _, other := range within(records, span{rec.position, rec.next()}) {
			if other.key == rec.key && other.value == rec.value && other.lease == rec.lease {
				lead++
			} else {
				lead--
			}
		}
	}
	return lead
}

// contradicted reports whether other pages contradict the plan at or below the compaction. There, only branches show
// which records exist, and a branch may be stale.
func (p *Plan) contradicted() bool {
	at, own := p.root, p.follow(p.root)
	superseded := p.supersededUpTo(at.finished)
	if own.stale || slices.ContainsFunc(p.kept, func(rec *record) bool { return rec.isPut() && superseded(*rec) }) {
		return true
	}
	doubtful := span{to: position{main: at.compacted + 1}}
	if len(p.kept) > 0 && own.holes.find(doubtful) < 0 { // no parent limits the beginning of the top page
		doubtful.to = p.kept[0].position
	}
	planned := tree{records: p.kept, holes: p.holes}
	return slices.ContainsFunc(p.roots, func(other *root) bool {
		t := p.follow(other)
		if other.finished != at.compacted || t.stale {
			return false
		}
		return slices.ContainsFunc(within(t.records, doubtful), func(rec *record) bool { return planned.lacks(rec) && !superseded(*rec) }) ||
			other.finished == at.finished && other.compacted == at.compacted && slices.ContainsFunc(within(p.kept, doubtful), t.lacks)
	})
}

// lacks reports whether the tree knows the position of a put, and has no record there.
func (t tree) lacks(rec *record) bool {
	return rec.isPut() && !t.holes.has(rec.position) && len(within(t.records, span{rec.position, rec.next()})) == 0
}
