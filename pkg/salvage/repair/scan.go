package repair

import (
	"cmp"
	"context"
	"hash/maphash"
	"iter"
	"math"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Remains is what can be read of the databases of one cluster.
type Remains struct {
	files []*file
	older *file // an intact snapshot that the log does not reach; nil: none
	log   summary

	disputed []keyID   // copies have different values, and none has a majority
	strays   []*record // may have come with the snapshot of a restore, see handleStrays

	shifted bool // a replay has not led to the revisions that clients have seen

	keepLater bool  // see Goal
	exact     *root // the state at the end of a damaged log, without a file; nil: not known

	keys  map[string]keyID
	names []string // by keyID
	seed  maphash.Seed
}

// keyID is the number of a key. 0 is the empty key of the record with which a restore raises the revision.
type keyID int32

// file is a scanned database.
type file struct {
	*boltfile.Pages
	name  string
	nodes []*node // by page; nil: no node of the key bucket begins there
	roots []*root

	index      uint64 // consistent index of the current root, even if that is damaged
	indexSplit bool   // a sector begins within that index
}

// node is a branch or a leaf of the key bucket. It has children or records.
type node struct {
	children []child
	records  []record
	intact   bool // false: some of its records cannot be read
}

type child struct {
	first position
	page  uint64
}

// position is the place of a record in the key bucket.
type position struct{ main, sub int64 }

// maxRevision is above all real revisions, and leaves room for sums.
const maxRevision = math.MaxInt64 / 2

func (p position) compare(q position) int {
	if p.main != q.main {
		return cmp.Compare(p.main, q.main)
	}
	return cmp.Compare(p.sub, q.sub)
}

func (p position) before(q position) bool { return p.compare(q) < 0 }
func (p position) next() position         { return position{p.main, p.sub + 1} }

// record is a change of a key.
type record struct {
	position
	stored   []byte // a mvccpb.KeyValue
	value    uint64 // hash
	lease    int64
	key      keyID
	deletion bool
	form     form
	torn     bool // its leaf is damaged
	logged   bool // the log has a put with its key and value
	garbled  bool // the log contradicts it, or it is a malformed object
}

func (r *record) revision() schema.Revision {
	return schema.Revision{Main: r.main, Sub: r.sub, Tombstone: r.deletion}
}

// isPut reports whether r gives a key a value. r may be nil.
func (r *record) isPut() bool { return r != nil && r.key != 0 && !r.deletion }

func (r *record) keyValue() schema.KeyValue {
	kv, _ := schema.ParseKeyValue(r.stored) // the scan has checked it
	return kv
}

// New returns empty remains. Close them.
func New() *Remains {
	return &Remains{keys: map[string]keyID{"": 0}, names: []string{""}, seed: maphash.MakeSeed()}
}

// Close releases the files.
func (r *Remains) Close() {
	for f := range r.allFiles() {
		f.Close()
	}
}

// Add scans a database that may be damaged. The caller may close it afterwards.
func (r *Remains) Add(ctx context.Context, name string, db *os.File) error {
	f, err := r.scan(ctx, name, db)
	if err == nil {
		r.files = append(r.files, f)
	}
	return err
}

// HasRecords reports whether any page of keys can be read.
func (r *Remains) HasRecords() bool {
	for range r.records() {
		return true
	}
	return false
}

func (r *Remains) addPage(f *file, id uint64) {
	if n := f.Node(id); looksLikeRoot(n) {
		r.addRoot(f, id)
	} else {
		f.nodes[id] = r.parse(n)
	}
}

func (r *Remains) scan(ctx context.Context, name string, db *os.File) (*file, error) {
	pages, err := boltfile.OpenPages(db)
	if err != nil {
		return nil, err
	}

	f := &file{Pages: pages, name: name, nodes: make([]*node, pages.Count())}
	err = f.Guard(func() error {
		for id := uint64(0); id < f.Count() && ctx.Err() == nil; id++ {
			r.addPage(f, id)
		}
		return ctx.Err()
	})
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// parse returns a node of the key bucket, or nil if n is something else.
func (r *Remains) parse(n boltfile.Node) *node {
	parsed := node{intact: n.Intact}
	for _, e := range n.Elements {
		rev, err := schema.ParseRevision(e.Key)
		switch {
		case err != nil, e.Bucket, max(rev.Main, rev.Sub) >= maxRevision:
			parsed.intact = false
		case n.Branch:
			parsed.children = append(parsed.children, child{position{rev.Main, rev.Sub}, e.Child})
		default:
			if rec, ok := r.parseRecord(rev, e.Value); ok {
				parsed.records = append(parsed.records, rec)
			} else {
				parsed.intact = false
			}
		}
	}

	empty := len(parsed.children)+len(parsed.records) == 0
	damagedBranch := n.Branch && !parsed.intact
	if empty || damagedBranch {
		return nil
	}

	for i := range parsed.records {
		parsed.records[i].torn = !parsed.intact
	}
	return &parsed
}

func (r *Remains) parseRecord(rev schema.Revision, stored []byte) (record, bool) {
	kv, err := rev.Record(stored)
	if err != nil {
		return record{}, false
	}
	return record{
		position: position{rev.Main, rev.Sub}, deletion: rev.Tombstone, stored: stored,
		key: r.id(kv.Key), value: maphash.Bytes(r.seed, kv.Value), lease: kv.Lease, form: formOf(kv.Key, kv.Value),
	}, true
}

// id returns the number of a key. It adds a key that is not known yet.
func (r *Remains) id(name []byte) keyID {
	id, known := r.keys[string(name)]
	if !known {
		id = keyID(len(r.names))
		r.names = append(r.names, string(name))
		r.keys[r.names[id]] = id
	}
	return id
}

// node returns the intact node at a page, or nil.
func (f *file) node(page uint64) *node {
	if page >= f.Count() || f.nodes[page] == nil || !f.nodes[page].intact {
		return nil
	}
	return f.nodes[page]
}

// child returns the node to which a branch points, or nil if the page has another one.
func (f *file) child(c child) *node {
	if n := f.node(c.page); n != nil && n.first() == c.first {
		return n
	}
	return nil
}

func (n *node) first() position {
	if n.children != nil {
		return n.children[0].first
	}
	return n.records[0].position
}

func (n *node) last() position {
	if n.children != nil {
		return n.children[len(n.children)-1].first
	}
	return n.records[len(n.records)-1].position
}

// allFiles returns the damaged files and the older snapshot.
func (r *Remains) allFiles() iter.Seq[*file] {
	return func(yield func(*file) bool) {
		for _, f := range append([]*file{r.older}, r.files...) {
			if f != nil && !yield(f) {
				return
			}
		}
	}
}

// nodes returns all nodes of the damaged files, in use or free.
func (r *Remains) nodes() iter.Seq2[*file, *node] {
	return func(yield func(*file, *node) bool) {
		for _, f := range r.files {
			for _, n := range f.nodes {
				if n != nil && !yield(f, n) {
					return
				}
			}
		}
	}
}

// records returns the records of all nodes. Many have several copies.
func (r *Remains) records() iter.Seq[*record] {
	return func(yield func(*record) bool) {
		for _, n := range r.nodes() {
			for i := range n.records {
				if !yield(&n.records[i]) {
					return
				}
			}
		}
	}
}

// guard runs fn, which reads the mapped files. If one of them cannot be read any more, guard returns an error.
func (r *Remains) guard(fn func() error) error {
	for f := range r.allFiles() {
		return f.Guard(fn) // it covers all mappings
	}
	return fn()
}
