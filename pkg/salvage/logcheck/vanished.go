package logcheck

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// checkVanished returns an error if a key is missing that the log has written from a revision on, and has never deleted.
// Below the compaction, a stale leaf loses keys without a gap, and the log alone does not show whether their puts have
// succeeded. It only scans the file if there is such a put.
func (c *comparison) checkVanished(db Database, from int64) error {
	open := map[write]bool{}
	for w := range c.written {
		if len(w.key.records) == 0 && !w.key.removable {
			open[w] = true
		}
	}
	if len(open) == 0 || from == 0 || db.Scan == nil {
		return nil
	}

	var vanished error
	err := db.Scan(func(rev schema.Revision, stored []byte) {
		if rev.Tombstone || rev.Main < from || rev.Main > c.compacted {
			return
		}
		if kv, err := rev.Record(stored); err == nil && open[write{key: c.keys[string(kv.Key)], value: c.hash(kv.Value)}] {
			vanished = fmt.Errorf("%.0w%s lacks the key %.200q of revision %d, which no entry has deleted",
				snapshot.ErrCorrupt, db.Name, kv.Key, rev.Main)
		}
	})
	if err != nil {
		return err
	}
	return vanished
}

// scan visits the records on all pages of the database at path.
func scan(ctx context.Context, path string, visit func(schema.Revision, []byte)) error {
	return boltfile.ReadPages(path, func(pages *boltfile.Pages) error {
		for id := uint64(0); id < pages.Count() && ctx.Err() == nil; id++ {
			for _, e := range pages.Node(id).Elements {
				if rev, err := schema.ParseRevision(e.Key); err == nil && e.Value != nil {
					visit(rev, e.Value)
				}
			}
		}
		return ctx.Err()
	})
}
