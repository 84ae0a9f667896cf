package repair

import (
	"bytes"
	"slices"
)

// rivals reports whether another record is a copy of the same put with another value.
func (r *record) rivals(other record) bool {
	samePut := r.position == other.position && r.key == other.key && r.isPut() && other.isPut()
	return samePut && r.value != other.value
}

// compareCommits gives the two newest trees of each file the same values. bbolt copies all records of a leaf that it
// changes, so a tear can hit a value that is older than the log. The log decides, or else the number of copies.
func (r *Remains) compareCommits(roots []*root) {
	pairs := r.rivalPairs(roots)
	if len(pairs) == 0 {
		return
	}

	copies := map[write]int{}
	for rec := range r.records() {
		copies[write{rec.key, rec.value}]++
	}

	for _, pair := range pairs {
		newer := pair[0]
		older := pair[1]
		lead := copies[write{newer.key, newer.value}] - copies[write{older.key, older.value}]
		switch {
		case newer.logged && !older.logged:
			lead = 1
		case older.logged && !newer.logged:
			lead = -1
		case lead == 0:
			r.disputed = append(r.disputed, newer.key)
			// A torn write often leaves zeros, so prefer the copy with fewer of them.
			lead = bytes.Count(older.stored, zeros[:32]) - bytes.Count(newer.stored, zeros[:32])
		}

		if lead > 0 {
			*older = *newer
		} else {
			*newer = *older
		}
	}
}

// rivalPairs returns the records whose values differ in the first two trees of a file.
func (r *Remains) rivalPairs(roots []*root) (pairs [][2]*record) {
	for _, f := range r.files {
		trees := r.treesOf(f, roots, 2)
		if len(trees) < 2 {
			continue
		}
		for _, rec := range trees[0] {
			if old := within(trees[1], span{rec.position, rec.next()}); len(old) > 0 && rec.rivals(*old[0]) {
				pairs = append(pairs, [2]*record{rec, old[0]})
			}
		}
	}
	return pairs
}

// treesOf returns the records of the first n trees of a file that have any.
func (r *Remains) treesOf(f *file, roots []*root, n int) (trees [][]*record) {
	for _, at := range roots {
		if len(trees) < n && at.file == f && len(r.follow(at).records) > 0 {
			trees = append(trees, r.follow(at).records)
		}
	}
	return trees
}

// compareCopies compares the records that several members, or a member and the older snapshot, have. It marks those in
// the minority as garbled. If there is no majority, it adds the key to r.disputed.
func (r *Remains) compareCopies(roots []*root) {
	var trees [][]*record
	for _, f := range r.files {
		trees = append(trees, r.treesOf(f, roots, 1)...)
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
	at := p.root
	own := p.follow(at)
	superseded := p.supersededUpTo(at.finished)
	if own.stale || slices.ContainsFunc(p.kept, func(rec *record) bool { return rec.isPut() && superseded(*rec) }) {
		return true
	}

	doubtful := span{to: position{main: at.compacted + 1}}
	if len(p.kept) > 0 && own.holes.find(doubtful) < 0 { // no parent limits the beginning of the top page
		doubtful.to = p.kept[0].position
	}

	planned := tree{records: p.kept, holes: p.holes}
	missingInPlan := func(rec *record) bool { return planned.lacks(rec) && !superseded(*rec) }
	return slices.ContainsFunc(p.roots, func(other *root) bool {
		t := p.follow(other)
		if other.finished != at.compacted || t.stale {
			return false
		}
		if slices.ContainsFunc(within(t.records, doubtful), missingInPlan) {
			return true
		}
		sameCompaction := other.finished == at.finished && other.compacted == at.compacted
		return sameCompaction && slices.ContainsFunc(within(p.kept, doubtful), t.lacks)
	})
}

// lacks reports whether the tree knows the position of a put, and has no record there.
func (t tree) lacks(rec *record) bool {
	return rec.isPut() && !t.holes.has(rec.position) && len(within(t.records, span{rec.position, rec.next()})) == 0
}
