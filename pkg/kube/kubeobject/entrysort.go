package kubeobject

import (
	"bytes"
	"slices"
)

// batchLength is the number of entries that are sorted together. They fit into a processor's cache.
const batchLength = 1 << 14

// entrySorter builds an entryList from entries in any order. It sorts and packs them in batches, and merges these in the
// end, so that only one batch is ever unpacked.
type entrySorter struct {
	pending []entry
	keys    []byte // memory for the keys of pending
	batches []*sortedBatch
}

// add adds a copy of the entry.
func (s *entrySorter) add(e entry) {
	start := len(s.keys)
	s.keys = append(s.keys, e.key...)
	e.key = s.keys[start:]
	s.pending = append(s.pending, e)
	if len(s.pending) == batchLength {
		s.flush()
	}
}

// flush turns the pending entries into a batch.
func (s *entrySorter) flush() {
	order := make([]*entry, len(s.pending))
	for i := range s.pending {
		order[i] = &s.pending[i]
	}
	slices.SortFunc(order, func(a, b *entry) int { return bytes.Compare(a.key, b.key) })
	s.advance(&sortedBatch{blocks: packEntries(slices.Values(order)).blocks})
	s.pending = s.pending[:0]
	s.keys = s.keys[:0]
}

// advance moves a batch to its next entry, if it has one, and inserts it into s.batches. These are sorted by their
// current keys, with the lowest last.
func (s *entrySorter) advance(b *sortedBatch) {
	if !b.take() {
		return
	}
	descending := func(a, b *sortedBatch) int { return bytes.Compare(b.key, a.key) }
	at := len(s.batches)
	if at > 0 && descending(s.batches[at-1], b) > 0 {
		at, _ = slices.BinarySearchFunc(s.batches, b, descending)
	}
	s.batches = slices.Insert(s.batches, at, b)
}

// finish returns all entries, and leaves the sorter empty.
func (s *entrySorter) finish() entryList {
	s.flush()
	return packEntries(func(yield func(*entry) bool) {
		for len(s.batches) > 0 {
			last := len(s.batches) - 1
			lowest := s.batches[last]
			if !yield(&lowest.entry) {
				return
			}
			s.batches = s.batches[:last]
			s.advance(lowest)
		}
	})
}

// sortedBatch reads the blocks of an entryList once.
type sortedBatch struct {
	blockReader
	blocks [][]byte // after the current one
}

// take decodes the next entry, and reports whether there is one.
func (b *sortedBatch) take() bool {
	if len(b.unread) == 0 && len(b.blocks) > 0 {
		b.unread = b.blocks[0]
		b.blocks[0] = nil // frees its memory while the merged list grows
		b.blocks = b.blocks[1:]
	}
	return b.next()
}
