package logcheck

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// checkHistory returns an error if the next record of a key does not fit the records before it. This finds pages that are
// older than a compaction, and lost pages below it.
func (s *state) checkHistory(k *key, rev schema.Revision, version int64) error {
	before := k.last()
	previous := s.previous
	s.previous = rev

	deletesMissingKey := rev.Tombstone && before.deletion
	wrongVersion := !rev.Tombstone && version != before.version+1
	switch {
	case rev.Main <= s.finished && len(k.records) > 0:
		return fmt.Errorf("it has revision %d of the key %.200q, which a compaction has removed", before.revision, k.name)
	case rev.Main < s.finished && rev.Tombstone:
		return fmt.Errorf("it has the deletion of the key %.200q at revision %d, which a compaction has removed", k.name, rev.Main)
	case rev.Main <= s.compacted:
		return nil
	case rev.Sub > 0 && (previous.Main != rev.Main || previous.Sub != rev.Sub-1):
		return fmt.Errorf("it lacks a part of revision %d", rev.Main)
	case deletesMissingKey, wrongVersion:
		return fmt.Errorf("it lacks the change of the key %.200q before revision %d", k.name, rev.Main)
	}
	return nil
}
