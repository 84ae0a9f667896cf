package repair

import "slices"

// While etcd sends a snapshot, it writes later revisions into free pages, which the snapshot copies. After a restore, these
// leaves have writes that the new cluster never had. They look like its own writes after the end of a damaged log.

// handleStrays keeps such leaves out of the result. If a leaf proves that the snapshot has brought some, it forgets them all.
// Otherwise the log may also have lost entries. Their records then only count as damaged, so that the report names their keys.
func (r *Remains) handleStrays() {
	if r.log.Log == nil || !beginsWithRestore(r.log.Info) {
		return
	}
	own := r.lastOwnRevision()
	if own == 0 {
		return
	}

	isStray := func(n *node) bool {
		later := n.recordsAfter(own)
		return slices.ContainsFunc(later, r.isUnlogged) && !slices.ContainsFunc(later, func(rec *record) bool { return rec.logged })
	}

	sizes := r.loggedSizes()
	if r.forget(func(n *node) bool { return r.rivalsLog(n, sizes) }) {
		r.forget(isStray)
		r.forget(func(n *node) bool { return n.children != nil && n.last().main > max(own, r.log.limit()) })
		return
	}

	if r.showsLostEnd(own) {
		return
	}
	for _, n := range r.nodes() {
		if isStray(n) {
			r.strays = append(r.strays, n.recordsAfter(own)...)
		}
	}
	r.garbleStrays()
}

// garbleStrays marks the records in r.strays as garbled.
func (r *Remains) garbleStrays() {
	for _, rec := range r.strays {
		rec.garbled = true
	}
}

// lastOwnRevision returns the highest revision that continues a write of the log, or is in the tree of a meta page.
// It returns 0 if there is none.
func (r *Remains) lastOwnRevision() int64 {
	own, _ := r.highestWritten()
	for _, f := range r.files {
		for _, at := range f.roots {
			if at.txID > 0 {
				own = max(own, at.lastRevision())
			}
		}
	}
	return own
}

// showsLostEnd reports whether the log has provably lost entries. own is the result of lastOwnRevision.
func (r *Remains) showsLostEnd(own int64) bool {
	rootAhead := slices.ContainsFunc(r.files, func(f *file) bool { return f.index > r.log.last })
	return rootAhead || r.log.isCutShort() || own > r.log.limit()
}

// loggedSizes returns the size of each record in an anchor's revision that the log has written.
func (r *Remains) loggedSizes() map[position]int {
	sizes := map[position]int{}
	for rec := range r.records() {
		if _, anchored := r.log.anchorAt(rec.main); anchored && rec.logged {
			sizes[rec.position] = len(rec.stored)
		}
	}
	return sizes
}

// rivalsLog reports whether an intact leaf has no write of the log, and has another put in the place of one. sizes is the
// result of loggedSizes. A put of the same size does not count, because it may be a torn copy.
func (r *Remains) rivalsLog(n *node, sizes map[position]int) bool {
	if !n.intact || len(r.log.anchors) == 0 {
		return false
	}
	later := n.recordsAfter(r.log.anchors[0].revision - 1)
	if slices.ContainsFunc(later, func(rec *record) bool { return rec.logged }) {
		return false
	}
	return slices.ContainsFunc(later, func(rec *record) bool {
		size, written := sizes[rec.position]
		return written && r.isUnlogged(rec) && size != len(rec.stored)
	})
}

// forget removes the nodes that match, and reports whether there were any.
func (r *Remains) forget(matches func(*node) bool) (found bool) {
	for _, f := range r.files {
		for page, n := range f.nodes {
			if n != nil && matches(n) {
				f.nodes[page] = nil
				found = true
			}
		}
	}
	return found
}

// recordsAfter returns the records of a leaf above a revision.
func (n *node) recordsAfter(revision int64) (later []*record) {
	for i := range n.records {
		if n.records[i].main > revision {
			later = append(later, &n.records[i])
		}
	}
	return later
}

// lastRevision returns the revision of the last record that a root reaches, or 0.
func (at *root) lastRevision() int64 {
	f := at.file
	top := at.top
	if page := at.topPage(); page != 0 {
		top = f.node(page)
	}
	leaves := f.leaves(nil, top, everything(), maxDepth)
	if len(leaves) == 0 {
		return 0
	}
	return leaves[len(leaves)-1].last().main
}
