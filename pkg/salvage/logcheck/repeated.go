package logcheck

import "fmt"

// puts describes the applied entries that contain the same write.
type puts struct {
	count    int
	lastTerm uint64
}

// checkRepeated returns an error or a doubt if a key has a value more often than the log puts it. The log has written all
// revisions from proven on.
//
// A lost write can leave an old consistent index next to newer keys. At its next start, etcd applies some entries again.
// All later revisions shift, so a transaction that etcd had acknowledged can now fail.
//
// If clients have written in a later term, they may rely on the shifted revisions. The finding is then only a doubt,
// because a repair would lose their writes.
func (c *comparison) checkRepeated(proven int64) (doubt string, err error) {
	if err := c.findRepeated(proven, c.writeTerm); err != nil {
		return "", err
	}
	if err := c.findRepeated(proven, 0); err != nil {
		return err.Error() + ", which can revert acknowledged writes", nil
	}
	return "", nil
}

// findRepeated returns an error for the first record for which no put is left. It ignores values that the log has last put
// before a term.
func (c *comparison) findRepeated(proven int64, term uint64) (err error) {
	first := int64(noRevision)
	for _, k := range c.keys {
		if revision := c.firstRepeated(k, proven, term); revision < first {
			first = revision
			err = fmt.Errorf("no entry repeats the value of the key %.200q at revision %d, so etcd may have applied entries twice", k.name, revision)
		}
	}
	return err
}

// firstRepeated returns the revision of the first record of k for which no put is left, or noRevision.
func (c *comparison) firstRepeated(k *key, proven int64, term uint64) int64 {
	if k.inherits {
		return noRevision
	}

	stored := map[write]int{}
	for _, r := range k.records {
		if r.deletion || r.revision < proven {
			continue
		}

		w := write{key: k, value: r.value, lease: r.lease}
		stored[w]++
		if logged := c.written[w]; stored[w] > logged.count && logged.lastTerm >= term {
			return r.revision
		}
	}
	return noRevision
}
