package logcheck

import "fmt"

// checkMarks returns an error if the database is marked as compacted at a revision that no entry has requested. A mark
// that is too high gives wrong revisions to all replayed entries. The log has written the revisions that begin at
// from; 0 means that none is known.
//
// A mark needs no request if it is older than the log, like the mark of a restore. Then it is below all revisions that the
// log has written. It can only be above the last record if its compaction has finished.
func (c *comparison) checkMarks(db Database, from int64) error {
	if db.Guessed || db.Thinned {
		return nil
	}
	for _, mark := range []int64{c.compacted, c.finished} {
		withinLog := from > 0 && mark >= from
		aboveRecords := mark > max(c.lastRecord, c.finished, 1)
		if !c.requested[mark] && (withinLog || aboveRecords) {
			return fmt.Errorf("no entry requests its compaction at revision %d", mark)
		}
	}
	return nil
}
