package kubeobject

import (
	"bytes"
	"encoding/binary"
	"iter"
	"sort"
)

// entry is the part of an Entry that an Index stores.
type entry struct {
	key       []byte
	main, sub int64
	create    int64
	size      int64
	dir       int // length of the dir at the beginning of key
	resource  int // index into Index.usage
}

// blockLength is the number of entries in a block. A search decodes one block.
const blockLength = 32

// entryList contains entries, sorted by key, in little memory. It stores numbers as varints, and omits the beginning
// that a key shares with the previous key of its block.
type entryList struct {
	blocks [][]byte
	length int
}

// packEntries returns a list of entries that are already sorted.
func packEntries(sorted iter.Seq[*entry]) entryList {
	var list entryList
	var block, previous []byte
	for e := range sorted {
		block = e.appendTo(block, previous)
		previous = append(previous[:0], e.key...)
		list.length++
		if list.length%blockLength == 0 {
			list.blocks = append(list.blocks, bytes.Clone(block))
			block = block[:0]
			previous = previous[:0]
		}
	}

	if len(block) > 0 {
		list.blocks = append(list.blocks, block)
	}
	return list
}

// from returns the entries whose keys are greater than or equal to key. Each one is only valid until the next one.
func (l entryList) from(key string) iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		var r blockReader
		after := sort.Search(len(l.blocks), func(i int) bool {
			r.unread = l.blocks[i]
			return r.next() && string(r.key) > key
		})

		for _, block := range l.blocks[max(after-1, 0):] {
			r.unread = block
			for r.next() {
				if string(r.key) >= key && !yield(&r.entry) {
					return
				}
			}
		}
	}
}

// appendTo appends the entry to a block whose last key is previous.
func (e *entry) appendTo(block, previous []byte) []byte {
	shared := 0
	for shared < min(len(previous), len(e.key)) && previous[shared] == e.key[shared] {
		shared++
	}
	suffix := e.key[shared:]
	for _, n := range [...]int64{e.main, e.sub, e.main - e.create, e.size, int64(e.dir), int64(e.resource), int64(shared), int64(len(suffix))} {
		block = binary.AppendUvarint(block, uint64(n))
	}
	return append(block, suffix...)
}

// blockReader decodes the entries of a block.
type blockReader struct {
	entry  // the current one
	unread []byte
}

// next decodes the next entry, and reports whether there is one.
func (r *blockReader) next() bool {
	if len(r.unread) == 0 {
		return false
	}

	r.main = r.number()
	r.sub = r.number()
	r.create = r.main - r.number()
	r.size = r.number()
	r.dir = int(r.number())
	r.resource = int(r.number())

	shared := r.number()
	suffix := r.number()
	r.key = append(r.key[:shared], r.unread[:suffix]...)
	r.unread = r.unread[suffix:]
	return true
}

func (r *blockReader) number() int64 {
	n, size := binary.Uvarint(r.unread)
	r.unread = r.unread[size:]
	return int64(n)
}
