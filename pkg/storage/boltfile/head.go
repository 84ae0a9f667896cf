package boltfile

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
)

// HeadSize is the number of bytes at the beginning of a database that contain both meta pages, whatever its page size.
const HeadSize = MaxPageSize + headerSize + metaSize

// Head is what the first pages of a database state. They are not compared with the rest.
type Head struct {
	PageSize  int64
	Size      int64 // in bytes, up to the high water mark
	BothValid bool  // neither meta page is damaged
}

// ReadHead reads the first HeadSize bytes of a database. It returns ErrNotBolt if they contain no valid meta page.
func ReadHead(head []byte) (Head, error) {
	f := &File{m: &mapping{data: head, forget: func() {}}, size: math.MaxInt64}
	err := f.readMeta()
	if f.meta.PageSize == 0 {
		return Head{}, err
	}

	pageSize := int64(f.meta.PageSize)
	pages := min(f.meta.Pages, uint64(math.MaxInt64/pageSize))
	return Head{PageSize: pageSize, Size: int64(pages) * pageSize, BothValid: f.stale == nil}, nil
}

// Magic returns the bytes by which a meta page is recognized.
func Magic() []byte { return binary.LittleEndian.AppendUint32(nil, magic) }

// Begins reports whether b begins with page 0 of a database. Its checksum may be wrong.
func Begins(b []byte) bool {
	return len(b) > headerSize && binary.LittleEndian.Uint64(b) == 0 && bytes.HasPrefix(b[headerSize:], Magic())
}

// IsPageAt reports whether b begins with the header of a page that belongs at this offset, for any page size.
func IsPageAt(b []byte, offset int64) bool {
	if len(b) < headerSize {
		return false
	}

	switch binary.LittleEndian.Uint16(b[8:]) {
	case flagBranch, flagLeaf, flagFreelist:
	default:
		return false
	}

	id := binary.LittleEndian.Uint64(b)
	if id == 0 || uint64(offset)%id != 0 {
		return false
	}
	size := uint64(offset) / id
	return size >= minPageSize && size <= MaxPageSize && bits.OnesCount64(size) == 1
}
