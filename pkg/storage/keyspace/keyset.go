package keyspace

import (
	"encoding/binary"
	"hash/maphash"
)

// KeySet is a set of keys. Create it with [NewKeySet]: the zero value is not usable.
type KeySet struct {
	seeds  [2]maphash.Seed
	tables [256]table
	n      int
}

// NewKeySet returns an empty set.
func NewKeySet() *KeySet {
	return &KeySet{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
}

// Len returns the number of keys in the set.
func (s *KeySet) Len() int { return s.n }

// Add adds key to the set, and reports whether the set did not contain it.
func (s *KeySet) Add(key []byte) bool {
	t, tag := s.locate(key)
	if !t.add(tag) {
		return false
	}
	s.n++
	return true
}

// Has reports whether the set contains key.
func (s *KeySet) Has(key []byte) bool {
	t, tag := s.locate(key)
	if t.n == 0 {
		return false
	}
	_, found := t.find(tag)
	return found
}

// Remove removes key from the set, if the set contains it.
func (s *KeySet) Remove(key []byte) {
	t, tag := s.locate(key)
	if t.remove(tag) {
		s.n--
	}
}

func (s *KeySet) locate(key []byte) (*table, tag) {
	a := maphash.Bytes(s.seeds[0], key)
	b := maphash.Bytes(s.seeds[1], key)
	var t tag
	binary.LittleEndian.PutUint64(t[:], a)
	binary.LittleEndian.PutUint16(t[8:], uint16(b))
	if t == (tag{}) {
		t[0] = 1 // the zero tag marks a free slot
	}
	return &s.tables[b>>56], t
}

// tag is the stored part of a key's hash.
type tag [10]byte

// table is an open-addressing hash table with linear probing. Its slots are in one slice without pointers. It
// grows by a third when it is 7/8 full, so that a key takes at most 10 / (7/8) * 4/3 = 15.3 bytes.
type table struct {
	slots []tag
	n     int
}

// home returns the slot where the search for g begins: its hash, scaled to the number of slots.
func (t *table) home(g tag) int {
	h := uint64(binary.LittleEndian.Uint32(g[4:]))
	return int(h * uint64(len(t.slots)) >> 32)
}

// find returns the slot of g, or the free slot where g must be added.
func (t *table) find(g tag) (at int, found bool) {
	for at = t.home(g); ; at++ {
		if at == len(t.slots) {
			at = 0
		}
		switch t.slots[at] {
		case g:
			return at, true
		case tag{}:
			return at, false
		}
	}
}

// add inserts a tag, and reports whether it is new. The table grows when 7/8 of its slots are in use.
func (t *table) add(g tag) bool {
	if t.n >= len(t.slots)*7/8 {
		t.grow()
	}
	at, found := t.find(g)
	if !found {
		t.slots[at] = g
		t.n++
	}
	return !found
}

// remove frees the slot of g, and moves back the keys that were stored after it because of collisions.
func (t *table) remove(g tag) bool {
	if t.n == 0 {
		return false
	}
	hole, found := t.find(g)
	if !found {
		return false
	}

	size := len(t.slots)
	for at := (hole + 1) % size; t.slots[at] != (tag{}); at = (at + 1) % size {
		home := t.home(t.slots[at])
		if (at-home+size)%size >= (at-hole+size)%size {
			t.slots[hole] = t.slots[at]
			hole = at
		}
	}

	t.slots[hole] = tag{}
	t.n--
	return true
}

func (t *table) grow() {
	old := t.slots
	t.slots = make([]tag, max(8, len(old)*4/3))
	for _, g := range old {
		if g != (tag{}) {
			at, _ := t.find(g)
			t.slots[at] = g
		}
	}
}
