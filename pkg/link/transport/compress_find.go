package transport

import (
	"crypto/sha256"
	"encoding/binary"
	"io"
	"math/bits"
)

const (
	shortest = 64       // bytes of a repeat
	history  = 64 << 20 // bytes of distinct data for which the index has room

	anchorBits = 6  // one position in 64 is an anchor
	offsetBits = 40 // the low bits of an index entry are an offset; the high bits are from the anchor's hash
	pieceSize  = 2048
)

// finder finds repeats by their anchors. Whether a position is an anchor depends only on a rolling hash of the 64 bytes
// before it, so equal data has equal anchors.
type finder struct {
	file  io.ReaderAt
	gear  [256]uint64 // the summand of the hash for each byte
	index []uint64    // the last position of each anchor; its length is a power of two

	indexed int64 // offset of the end of the last block in the index

	// Buffers:
	anchors []anchor
	fresh   []byte
	piece   [pieceSize]byte
}

type anchor struct {
	at      int // in the block
	hash    uint64
	earlier int64 // position of the previous anchor with this hash in the file; 0 if none is known
}

func newFinder(file io.ReaderAt, size int64) *finder {
	f := &finder{file: file, index: make([]uint64, 1<<bits.Len64(uint64(min(4*size, history-1))>>anchorBits))}
	for b := range f.gear {
		sum := sha256.Sum256([]byte{byte(b)})
		f.gear[b] = binary.LittleEndian.Uint64(sum[:])
	}
	return f
}

// remember sets f.anchors to the anchors of a block, and adds them to the index.
func (f *finder) remember(block []byte, at int64) {
	f.indexed = at + int64(len(block))
	f.anchors = f.anchors[:0]
	var hash uint64
	for i, b := range block {
		hash = hash<<1 + f.gear[b]
		if hash>>(64-anchorBits) == 0 {
			f.anchors = append(f.anchors, anchor{at: i + 1, hash: hash})
		}
	}

	for i := range f.anchors { // in a loop of its own, the cache misses overlap
		a := &f.anchors[i]
		entry := &f.index[a.hash>>32&uint64(len(f.index)-1)]
		check := a.hash >> 8 << offsetBits
		if earlier := *entry ^ check; earlier>>offsetBits == 0 {
			a.earlier = int64(earlier)
		}
		*entry = check | uint64(at+int64(a.at))
	}
}

// split returns the repeats of a block, and its other bytes. It leaves repeats within the block to zstd.
func (f *finder) split(block []byte, at int64) (repeats []repeat, fresh []byte, err error) {
	f.remember(block, at)

	fresh = f.fresh[:0]
	done := 0
	for _, a := range f.anchors {
		if a.at <= done || a.earlier == 0 || a.earlier > at {
			continue
		}

		before, err := f.equalBefore(block[done:a.at], a.earlier)
		if err != nil {
			return nil, nil, err
		}
		rest := block[a.at:]
		after, err := f.equalAfter(rest[:min(int64(len(rest)), at-a.earlier)], a.earlier)
		if err != nil {
			return nil, nil, err
		}

		if begin := a.at - before; before+after >= shortest {
			repeats = append(repeats, repeat{uint64(begin - done), uint64(before + after), uint64(at - a.earlier + int64(before))})
			fresh = append(fresh, block[done:begin]...)
			done = a.at + after
		}
	}

	f.fresh = append(fresh, block[done:]...)
	return repeats, f.fresh, nil
}

// equalBefore returns how many bytes at the end of data equal those before a position in the file.
func (f *finder) equalBefore(data []byte, at int64) (n int, err error) {
	for limit := int(min(int64(len(data)), at)); n < limit; {
		piece := f.piece[:min(pieceSize, limit-n)]
		if _, err := f.file.ReadAt(piece, at-int64(n+len(piece))); err != nil {
			return 0, err
		}
		for i := len(piece) - 1; i >= 0; i-- {
			if piece[i] != data[len(data)-1-n] {
				return n, nil
			}
			n++
		}
	}
	return n, nil
}

// equalAfter returns how many bytes at the start of data equal those at a position in the file.
func (f *finder) equalAfter(data []byte, at int64) (n int, err error) {
	for n < len(data) {
		piece := f.piece[:min(pieceSize, len(data)-n)]
		if _, err := f.file.ReadAt(piece, at+int64(n)); err != nil {
			return 0, err
		}
		for _, b := range piece {
			if b != data[n] {
				return n, nil
			}
			n++
		}
	}
	return n, nil
}
