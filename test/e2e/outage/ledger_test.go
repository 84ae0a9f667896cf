//go:build e2e

package outage

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// write is the number of a write, from 1. Each write has a key of its own, which is never changed or deleted.
type write int

const keyPrefix = "/writes/"

var keyPattern = regexp.MustCompile(keyPrefix + `(\d{4})`)

func (n write) key() string { return fmt.Sprintf("%s%04d", keyPrefix, n) }

// value is long enough to spread the writes over several pages of a database.
func (n write) value() string { return strings.Repeat(fmt.Sprintf("value %04d ", n), 20) }

// writes is a set of writes, in ascending order.
type writes []write

// writesIn returns the writes whose keys are in some bytes.
func writesIn(data []byte) writes {
	var found writes
	for _, match := range keyPattern.FindAllSubmatch(data, -1) {
		n, _ := strconv.Atoi(string(match[1])) // it has four digits
		found = append(found, write(n))
	}
	return union(found)
}

func union(sets ...writes) writes {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(sets...))))
}

func (set writes) without(other writes) writes {
	return slices.DeleteFunc(slices.Clone(set), func(n write) bool { return slices.Contains(other, n) })
}

func (set writes) within(other writes) writes { return set.without(set.without(other)) }

// last returns the newest write, or 0 if there is none.
func (set writes) last() write {
	if len(set) == 0 {
		return 0
	}
	return set[len(set)-1]
}

// String returns ranges, such as "[1-30 36-40]".
func (set writes) String() string {
	var ranges []string
	first := 0
	for i, n := range set {
		if n == set.last() || set[i+1] != n+1 {
			ranges = append(ranges, fmt.Sprintf("%d-%d", set[first], n))
			first = i + 1
		}
	}
	return fmt.Sprint(ranges)
}

// ledger is the list of the writes.
type ledger struct {
	previous []write // for each write that was sent, the one before it in its history
	wanted   writes  // acknowledged, and not given up on purpose
}

// next returns a new write that follows another one.
func (l *ledger) next(previous write) write {
	l.previous = append(l.previous, previous)
	return write(len(l.previous))
}

// replay returns the writes of a database, and those of a log that continue it without a gap.
func (l *ledger) replay(database, log writes) writes {
	all := slices.Clone(database)
	for _, n := range log {
		if l.previous[n-1] == all.last() {
			all = append(all, n)
		}
	}
	return all
}

// write writes to the cluster before the outage, and waits until each running member has that in its database.
func (w *world) write(count int) {
	members := w.running()
	n := w.awaitView(members[0]).writes.last()
	for range count {
		n = w.ledger.next(n)
		w.await(ruleSetup, "write", func() error { return w.put(members[0], n.key(), n.value()) })
		w.ledger.wanted = append(w.ledger.wanted, n)
	}
	for _, m := range members {
		w.await(ruleSetup, "a write does not reach "+m.Name, func() error {
			if has := w.readDatabase(databaseIn(m.DataDir())); has.last() != n {
				return fmt.Errorf("it has %s", has)
			}
			return nil
		})
	}
	w.record("acknowledged: %s", w.ledger.wanted)
}

// writeEverywhere tries one write on each member, as clients behind a load balancer do.
func (w *world) writeEverywhere() {
	for _, m := range w.Machines {
		v, err := w.viewOf(m)
		if err != nil {
			continue
		}
		n := w.ledger.next(v.writes.last())
		if w.put(m, n.key(), n.value()) == nil {
			w.ledger.wanted = append(w.ledger.wanted, n)
			w.record("%s has acknowledged write %d", m.Name, n)
		}
	}
}
