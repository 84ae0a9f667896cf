package repair

import (
	"slices"
	"sort"
)

// tree is the known part of a key bucket.
type tree struct {
	records []*record // in order
	// holes are the ranges whose records are not known. The last one has no end, because nothing in a tree shows that
	// its last leaf is the newest one.
	holes    spans
	cutShort bool // the last hole begins at a damaged page
	// stale is set if a leaf is from before the compaction. Other ones may be, too, and have keys that were deleted.
	stale bool
}

// whole reports whether the only hole is the one after the last record.
func (t tree) whole() bool { return !t.cutShort && len(t.holes) == 1 }

// span is a range of positions, without its end.
type span struct{ from, to position }

// spans are in order, and do not overlap.
type spans []span

func everything() span { return span{to: position{main: maxRevision}} }

// with returns the spans and one more, which must not begin before the last one.
func (s spans) with(more span) spans {
	n := len(s)
	switch {
	case !more.from.before(more.to):
	case n == 0 || s[n-1].to.before(more.from):
		return append(s, more)
	case s[n-1].to.before(more.to):
		s[n-1].to = more.to
	}
	return s
}

// union returns the positions that are in any of the spans.
func union(lists ...spans) (all spans) {
	list := slices.Concat(lists...)
	slices.SortFunc(list, func(a, b span) int { return a.from.compare(b.from) })
	for _, s := range list {
		all = all.with(s)
	}
	return all
}

// rest returns the positions that are not in s.
func (s spans) rest() (rest spans) {
	var from position
	for _, in := range s {
		rest = rest.with(span{from, in.from})
		from = in.to
	}
	return rest.with(span{from, everything().to})
}

func (s spans) without(other spans) spans { return union(s.rest(), other).rest() }

// find returns the index of the first span that overlaps with another one, or -1.
func (s spans) find(in span) int {
	i := sort.Search(len(s), func(i int) bool { return in.from.before(s[i].to) })
	if i == len(s) || !s[i].from.before(in.to) || !in.from.before(in.to) {
		return -1
	}
	return i
}

func (s spans) has(p position) bool { return s.find(span{p, p.next()}) >= 0 }

// within returns the part of sorted records that is in a span.
func within(records []*record, in span) []*record {
	from, _ := slices.BinarySearchFunc(records, in.from, (*record).compare)
	to, _ := slices.BinarySearchFunc(records, in.to, (*record).compare)
	return records[from:to]
}

// sorted returns the records of all lists in order. Of several at one position, it keeps the first.
func sorted(lists ...[]*record) []*record {
	all := slices.Concat(lists...)
	slices.SortStableFunc(all, func(a, b *record) int { return a.compare(b.position) })
	return slices.CompactFunc(all, func(a, b *record) bool { return a.position == b.position })
}

// leaf is a node with the range that its parent gives it.
type leaf struct {
	span
	*node
}

// follow returns the tree of a root.
func (r *Remains) follow(at *root) tree {
	if at.tree != nil {
		return *at.tree
	}

	if page := at.topPage(); page != 0 {
		at.top = at.file.node(page)
	}

	var leaves []leaf
	if all := everything(); at.top != nil && at.top.intact && !at.staleTop {
		if at.file.hasLeftSibling(at.top, r.supersededUpTo(at.finished)) {
			all.from = at.top.first()
		}
		leaves = at.file.leaves(nil, at.top, all, maxDepth)
	}

	fresh := r.withoutStale(leaves, at.finished)
	t := tree{cutShort: !at.none, stale: len(fresh) < len(leaves)}
	var known, garbled spans
	for _, l := range fresh {
		known = known.with(l.span)
		t.cutShort = l.to != everything().to
		for i := range l.records {
			if rec := &l.records[i]; rec.garbled && (!rec.deletion || rec.main > at.compacted) {
				garbled = garbled.with(span{rec.position, rec.next()})
				t.cutShort = true
			} else {
				t.records = append(t.records, rec)
			}
		}
	}

	t.holes = union(known.rest(), garbled, gaps(t.records, at.compacted))
	at.tree = &t
	return t
}

// dropStaleTops empties each tree that ends below its compaction, and before a whole tree with the same compaction does.
// No commit removes such records. So its top page is a free one of any age, whose keys may have been deleted since.
func (r *Remains) dropStaleTops(roots []*root) {
	for _, at := range roots {
		own := r.follow(at)
		if own.cutShort || len(own.records) == 0 || at.finished != at.compacted {
			continue
		}

		missing := span{own.records[len(own.records)-1].next(), position{main: at.compacted}}
		at.staleTop = missing.from.before(missing.to) && slices.ContainsFunc(roots, func(other *root) bool {
			t := r.follow(other)
			whole := t.whole() && !t.stale && t.holes[0].from.main > at.compacted
			return whole && other.finished == at.finished && other.compacted == at.compacted && len(within(t.records, missing)) > 0
		})
		if at.staleTop {
			at.tree = nil
		}
	}
}

// directLeaves returns n if it is a leaf, and otherwise the leaves among its children that fit it.
func (f *file) directLeaves(n *node) []leaf { return f.leaves(nil, n, everything(), 2) }

// leaves appends the leaves below n that fit their parents. levels limits the depth, and includes n.
func (f *file) leaves(all []leaf, n *node, in span, levels int) []leaf {
	switch {
	case n == nil, levels == 0, !n.last().before(in.to):
		return all
	case n.children == nil:
		return append(all, leaf{in, n})
	}

	for i, c := range n.children {
		below := in
		if i > 0 {
			below.from = c.first
		}
		if i+1 < len(n.children) {
			below.to = n.children[i+1].first
		}
		all = f.leaves(all, f.child(c), below, levels-1)
	}
	return all
}

// withoutStale removes the leaves that have a record which a finished compaction has removed. Such a leaf is from before
// the compaction, which may have moved records of its neighbors into it.
func (r *Remains) withoutStale(leaves []leaf, finished int64) (fresh []leaf) {
	later := make([]bool, len(r.names))
	for _, l := range slices.Backward(leaves) {
		stale := false
		for _, rec := range l.records {
			if rec.main <= finished && rec.key != 0 {
				compactedDeletion := rec.deletion && rec.main < finished
				stale = stale || later[rec.key] || compactedDeletion
				later[rec.key] = true
			}
		}

		if !stale {
			fresh = append(fresh, l)
		}
	}
	slices.Reverse(fresh)
	return fresh
}

// gaps returns the ranges between records in which changes above the compaction are missing, and the range after the last.
func gaps(records []*record, compacted int64) (missing spans) {
	var from position
	for _, rec := range records {
		begins := position{main: max(from.main, compacted, 1) + 1}
		if rec.main > compacted && rec.position != from && rec.position != begins {
			missing = missing.with(span{from, rec.position})
		}
		from = rec.next()
	}
	return missing.with(span{from, everything().to})
}

// hasLeftSibling reports whether top may be a part of a larger tree. The top page of a bucket has no bounds, so after a
// lost write it can hold any earlier node. A node of the same height, or a higher one, then has the records before it.
func (f *file) hasLeftSibling(top *node, removed func(record) bool) bool {
	height := f.height(top)
	for _, n := range f.nodes {
		if n == nil || !n.intact || !n.first().before(top.first()) {
			continue
		}

		h := f.height(n)
		if h < height {
			continue
		}
		// A stale top can overlap with its sibling, because a compaction moves children. An earlier top overlaps with more.
		if h == height && !n.middle().before(top.first()) {
			continue
		}

		if slices.ContainsFunc(f.leaves(nil, n, everything(), maxDepth), func(l leaf) bool {
			return l.first().before(top.first()) && !slices.ContainsFunc(l.records, removed)
		}) {
			return true
		}
	}
	return false
}

// middle returns the position of the middle child or record.
func (n *node) middle() position {
	if n.children != nil {
		return n.children[len(n.children)/2].first
	}
	return n.records[len(n.records)/2].position
}

// height returns the number of levels below a node, as far as they can be reached.
func (f *file) height(n *node) (height int) {
	for ; n.children != nil; height++ {
		i := slices.IndexFunc(n.children, func(c child) bool { return f.child(c) != nil })
		if i < 0 || height == maxDepth {
			return height + 1
		}
		n = f.child(n.children[i])
	}
	return height
}

// fill returns t with the records that another tree has in its holes, above a revision.
func (t tree) fill(other tree, above int64) tree {
	gained := t.holes.without(other.holes).without(spans{{to: position{main: above + 1}}})
	if len(gained) == 0 {
		return t
	}
	lists := [][]*record{t.records}
	for _, in := range gained {
		lists = append(lists, within(other.records, in))
	}
	return tree{sorted(lists...), t.holes.without(gained), t.cutShort, t.stale}
}

// filled returns the tree of a root, with all that other trees prove about its holes. Trees have the same records above
// their compactions. Below, they only do after the same compaction.
func (r *Remains) filled(at *root, others []*root) tree {
	t := r.follow(at)
	for _, other := range others {
		above := max(at.compacted, other.compacted)
		if at.finished == above && other.finished == above && !r.follow(other).stale {
			above = -1
		}
		t = t.fill(r.follow(other), above)
	}
	if older := r.olderRoot(); older != nil {
		t = t.fill(r.follow(older), max(at.compacted, older.compacted))
	}
	return t
}
