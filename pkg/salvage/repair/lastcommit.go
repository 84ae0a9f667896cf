package repair

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// lastCommit is the difference between the roots of the two meta pages. A commit overwrites no page of the root before it.
type lastCommit struct {
	*Remains
	now, before *root
}

// checkCommit returns an error that wraps [snapshot.ErrCorrupt] if find describes a damage of the database at path.
func checkCommit(path string, find func(lastCommit) string) error {
	return probe(path, func(r *Remains, f *file) error {
		for _, meta := range f.Metas {
			r.addRoot(f, meta.Root)
		}
		if len(f.roots) != 2 {
			return nil
		}
		if damage := find(lastCommit{r, f.roots[0], f.roots[1]}); damage != "" {
			return fmt.Errorf("%.0w%s %s", snapshot.ErrCorrupt, path, damage)
		}
		return nil
	})
}

// CheckOwner returns an error that wraps [snapshot.ErrCorrupt] if only the last root belongs to another cluster than a
// member. Free pages keep the roots from before a restore, and a lost write brings one back.
func CheckOwner(path string, member uint64) error {
	return checkCommit(path, func(c lastCommit) string {
		if !c.now.foreignTo(c.before, member) {
			return ""
		}
		return "has a stale root page, from before a restore"
	})
}

// foreignTo reports whether a root belongs to another cluster than the root before it, which must list the member. No
// commit reverts a compaction, or replaces all members.
func (at *root) foreignTo(before *root, member uint64) bool {
	members, whole := at.bucket(schema.MembersBucket)
	earlier, _ := before.bucket(schema.MembersBucket)
	switch {
	case earlier[schema.MemberKey(member)] == nil:
		return false
	case at.index > before.index && at.compacted < before.compacted:
		return true
	case !whole:
		return false
	case len(members) == 0 && at.index <= before.index: // etcd rewrites the members in two commits
		return false
	}

	for id := range members {
		if earlier[id] != nil {
			return false
		}
	}
	return true
}

// checkLastCommit returns an error that wraps [snapshot.ErrCorrupt] if the last commit has changed a stored value, or has
// lost the oldest records without a compaction. The top page then holds a later part of the tree, which is valid by itself.
func checkLastCommit(path string) error {
	return checkCommit(path, func(c lastCommit) string {
		now := c.node(c.now.topPage())
		before := c.node(c.before.topPage())
		switch {
		case now == nil, before == nil:
			return ""
		case c.now.compacted == c.before.finished && before.first().before(now.first()):
			return fmt.Sprintf("begins at revision %d, but before its last commit at %d", now.first().main, before.first().main)
		case c.before.index > c.now.index: // an unfinished commit has reused the page of that root
			return ""
		}

		if rec := c.changedValue(c.now.topPage(), maxDepth); rec != nil {
			return fmt.Sprintf("has another value for the key %.200q at revision %d than before its last commit", c.names[rec.key], rec.main)
		}
		return ""
	})
}

// checkWitnessed returns an error that wraps [snapshot.ErrCorrupt] if the last commit has changed a lease, a user or a role in a
// way that the log does not explain.
func checkWitnessed(ctx context.Context, path string, log *Log) error {
	var unread error
	err := checkCommit(path, func(c lastCommit) string {
		for _, name := range witnessed() {
			if bytes.Equal(c.now.headers[name], c.before.headers[name]) {
				continue
			}
			if c.log.Log == nil {
				if unread = c.ReadLog(ctx, log); unread != nil {
					return ""
				}
			}

			own, _ := c.now.bucket(name)
			if text := c.log.dispute(c.now, name, own, []*root{c.before}); text != "" {
				return "has a torn page: " + text
			}
		}
		return ""
	})

	if errors.As(unread, new(*fs.PathError)) { // an invalid entry only matters to a replay
		return unread
	}
	return err
}

// topPage returns the top page of the keys, or 0 if they are in the root.
func (at *root) topPage() uint64 {
	page, _ := boltfile.BucketIn(at.headers[schema.KeyBucket])
	return page
}

// node returns the intact node at a page, or nil. It reads each page once.
func (c lastCommit) node(page uint64) *node {
	f := c.now.file
	if page < f.Count() && f.nodes[page] == nil {
		f.nodes[page] = c.parse(f.Node(page))
	}
	return f.node(page)
}

// pathBefore returns the pages that led to a position before the commit.
func (c lastCommit) pathBefore(to position) []uint64 {
	path := []uint64{c.before.topPage()}
	for n := c.node(path[0]); n != nil && n.children != nil && len(path) < maxDepth; n = c.node(path[len(path)-1]) {
		after, _ := slices.BinarySearchFunc(n.children, to.next(), func(c child, p position) int { return c.first.compare(p) })
		path = append(path, n.children[max(0, after-1)].page)
	}
	return path
}

// changedValue returns a record below a page that had another value before the commit, or nil. It skips shared pages.
func (c lastCommit) changedValue(page uint64, levels int) *record {
	n := c.node(page)
	if n == nil || levels == 0 || slices.Contains(c.pathBefore(n.first()), page) {
		return nil
	}

	for _, below := range n.children {
		if rec := c.changedValue(below.page, levels-1); rec != nil {
			return rec
		}
	}

	for i, rec := range n.records {
		path := c.pathBefore(rec.position)
		if old := c.node(path[len(path)-1]); old != nil && slices.ContainsFunc(old.records, rec.rivals) {
			return &n.records[i]
		}
	}
	return nil
}
