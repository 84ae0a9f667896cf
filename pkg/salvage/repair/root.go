package repair

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// root is the state of a file after one commit.
type root struct {
	file    *file
	headers bucket // of its buckets, by name
	txID    uint64 // of the meta page that points to it; 0: none
	current bool   // the newest valid meta page points to it

	index, term         uint64 // of the last applied entry; term is 0 before etcd 3.5
	indexSplit          bool   // a sector begins within the index, so a torn write can change it
	compacted, finished int64  // revisions of the last scheduled and the last finished compaction
	lowerMark           int64  // the lower one of the two stored marks of a compaction

	top      *node // of the key bucket; nil: it is empty or lost
	none     bool  // the key bucket is empty
	staleTop bool  // the top page has the content from before its write
	tree     *tree // nil: not followed yet
}

// bucket is the content of a small bucket.
type bucket map[string][]byte

// maxRoots is the number of roots that are tried. Later commits have overwritten most pages of older ones.
const maxRoots = 12

// maxDepth limits the depth of a tree, which may have a cycle.
const maxDepth = 16

// looksLikeRoot reports whether a node begins like the list of etcd's buckets.
func looksLikeRoot(n boltfile.Node) bool {
	if !n.Intact {
		return false
	}
	first := &n.Elements[0]
	if first.Bucket {
		return true
	}
	return n.Branch && string(first.Key) == schema.AlarmBucket // the first name in etcd's list
}

// addRoot adds the root at a page to f, if its meta bucket can be read.
func (r *Remains) addRoot(f *file, page uint64) {
	at := &root{file: f, headers: bucket{}, current: len(f.Metas) > 0 && f.Metas[0].Root == page}
	if !f.read(f.Node(page), at.headers, 2) || at.headers[schema.KeyBucket] == nil || at.headers[schema.MetaBucket] == nil {
		return
	}

	meta, whole := at.bucket(schema.MetaBucket)
	at.indexSplit = f.SplitsAfter(page, schema.ConsistentIndexKey, 8)
	if at.current {
		f.index = meta.number(schema.ConsistentIndexKey)
		f.indexSplit = at.indexSplit
	}
	if !whole {
		return
	}

	scheduled, _ := schema.ParseRevision(meta[schema.ScheduledCompactKey]) // 0 if it is missing
	finished, _ := schema.ParseRevision(meta[schema.FinishedCompactKey])
	at.index = meta.number(schema.ConsistentIndexKey)
	at.term = meta.number(schema.TermKey)
	at.compacted = max(scheduled.Main, finished.Main)
	at.finished = finished.Main
	at.lowerMark = min(scheduled.Main, finished.Main)
	if i := slices.IndexFunc(f.Metas, func(m boltfile.Meta) bool { return m.Root == page }); i >= 0 {
		at.txID = f.Metas[i].TxID
	}
	if at.compacted >= maxRevision || at.index >= maxRevision {
		return
	}

	if top, leaf := boltfile.BucketIn(at.headers[schema.KeyBucket]); top == 0 {
		at.top = r.parse(leaf)
		at.none = leaf.Intact && len(leaf.Elements) == 0
		f.nodes[page] = at.top
	}

	f.roots = append(f.roots, at)
}

// number returns an entry of eight bytes, or 0.
func (b bucket) number(name string) uint64 {
	if len(b[name]) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(b[name])
}

// read adds the entries below n to b, and reports whether all of them can be read within a number of levels.
func (f *file) read(n boltfile.Node, b bucket, levels int) (whole bool) {
	if !n.Intact || levels == 0 {
		return false
	}

	whole = true
	for i, e := range n.Elements {
		if !n.Branch {
			b[string(e.Key)] = e.Value
			continue
		}

		below := f.Node(e.Child)
		fits := below.Intact && bytes.Equal(below.Elements[0].Key, e.Key) && b[string(e.Key)] == nil
		if fits && i+1 < len(n.Elements) { // the child must end before the next one begins
			lastKey := below.Elements[len(below.Elements)-1].Key
			fits = bytes.Compare(lastKey, n.Elements[i+1].Key) < 0
		}
		if !fits || !f.read(below, b, levels-1) {
			whole = false
		}
	}
	return whole
}

// bucket returns the valid entries of a small bucket, and whether these are all. at may have no file.
func (at *root) bucket(name string) (b bucket, whole bool) {
	b = bucket{}
	if at.headers[name] == nil {
		return b, at.file != nil
	}

	top, n := boltfile.BucketIn(at.headers[name])
	if top != 0 {
		n = at.file.Node(top)
	}

	whole = at.file.read(n, b, maxDepth)
	for k, v := range b {
		if !valid(name, k, v) {
			delete(b, k)
			whole = false
		}
	}
	return b, whole
}

// authRevision returns the counter of the changes of users and roles.
func (at *root) authRevision() uint64 {
	auth, _ := at.bucket(schema.AuthBucket)
	return auth.number(schema.AuthRevisionKey)
}

// roots returns the roots to try, the most promising first. Free pages can also have roots from before a restore, whose
// indexes belong to another log.
func (r *Remains) roots() (all []*root) {
	rank := map[*root]int{}
	doubtful := r.doubtfulIndex()
	for _, f := range r.files {
		endLost := r.log.Log != nil && (r.log.Info.Damage != nil || !slices.ContainsFunc(f.roots, r.log.continues))
		for _, at := range f.roots {
			switch {
			case doubtful != 0 && at.index == doubtful:
				continue
			case r.foreign(at):
				continue
			case (at.current || endLost) && at.index > r.log.last && r.log.owns(at):
				rank[at] = 3 // there is no log, or it has lost its end
			case r.log.continues(at):
				rank[at] = 2
			case at.index < r.log.first || r.log.Log == nil:
				rank[at] = 1
			default:
				continue
			}
			all = append(all, at)
		}
	}

	slices.SortStableFunc(all, func(a, b *root) int {
		return cmp.Or(rank[b]-rank[a], cmp.Compare(b.compacted, a.compacted), cmp.Compare(b.index, a.index),
			cmp.Compare(b.finished, a.finished), cmp.Compare(b.txID, a.txID))
	})

	taken := map[*file]int{}
	return slices.DeleteFunc(all, func(at *root) bool {
		taken[at.file]++
		return taken[at.file] > maxRoots
	})
}

// correctMarks replaces each mark of a compaction that is above all revisions that its root can have reached. It
// reports whether there was one.
func (r *Remains) correctMarks(roots []*root) (corrected bool) {
	seen := r.highestSeen()
	for _, at := range roots {
		a, found := r.log.anchorBefore(maxRevision, at.index)
		if found && r.log.continues(at) && at.compacted > max(seen, at.lowerMark, a.revision+r.log.changesIn(a.index, at.index)) {
			at.compacted = at.lowerMark
			at.finished = at.lowerMark
			at.tree = nil
			corrected = true
		}
	}
	return corrected
}

// foreign reports whether [CheckOwner] rejects a root.
func (r *Remains) foreign(at *root) bool {
	return at.current && r.log.Log != nil && slices.ContainsFunc(at.file.roots, func(before *root) bool {
		return before.txID > 0 && r.log.continues(before) && at.foreignTo(before, r.log.Info.MemberID)
	})
}

// doubtfulIndex returns the index of a current root if it is after the end of the log, although nothing else shows that the
// log has lost entries. It may consist of the bytes of two writes, or be from before a restore. Otherwise it returns 0.
func (r *Remains) doubtfulIndex() uint64 {
	if len(r.log.anchors) == 0 {
		return 0
	}

	last := r.log.anchors[len(r.log.anchors)-1].revision
	lacksLast := func(at *root) bool {
		once := *at // follow stores the tree, in which more records may still become holes
		return at.current && at.compacted < last && r.follow(&once).holes.has(position{main: last})
	}

	for _, f := range r.files {
		beyond := f.index > r.log.last && slices.ContainsFunc(f.roots, r.log.continues) && r.highestSeen() <= r.log.highest()
		if beyond && (f.indexSplit || slices.ContainsFunc(f.roots, lacksLast)) {
			return f.index
		}
	}
	return 0
}

// indexDoubt describes a doubtful index.
const indexDoubt = "the root page is torn or stale, or the WAL has lost its last entries"

// Reached returns the last entry that one of the databases has applied, as far as their roots show it. known is the index
// of a database that was rejected, or 0.
func (r *Remains) Reached(known uint64) (index uint64, err error) {
	err = r.guard(func() error {
		if known != r.doubtfulIndex() {
			index = known
		}
		for _, at := range r.roots() {
			index = max(index, at.index)
		}
		return nil
	})
	return index, err
}
