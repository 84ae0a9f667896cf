package boltfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
)

// maxDepth limits the depth of a tree. Even a tree of 2^48 pages with two children each is not deeper, but
// one with a cycle is. A deeper tree counts as damaged.
const maxDepth = 48

// Bucket is a top-level bucket.
type Bucket struct {
	Name   string
	root   uint64 // page of its root; 0: inline
	at     int64  // offset of the root's page ID in the file
	parent uint64 // page that contains its header
	inline []byte
}

// Buckets returns the top-level buckets in key order.
func (f *File) Buckets() ([]Bucket, error) {
	var list []Bucket
	err := f.Guard(func() error {
		s := f.NewScan(context.Background(), Scan{})
		return s.descend(f.meta.Root, bounds{}, 0, func(p page, e element) error {
			b, err := newBucket(p, e)
			list = append(list, b)
			return err
		})
	})
	return list, err
}

// Bucket returns the top-level bucket called name.
func (f *File) Bucket(name string) (b Bucket, found bool, err error) {
	list, err := f.Buckets()
	if err != nil {
		return Bucket{}, false, err
	}
	for _, b := range list {
		if b.Name == name {
			return b, true, nil
		}
	}
	return Bucket{}, false, nil
}

func newBucket(p page, e element) (Bucket, error) {
	if !e.bucket {
		return Bucket{}, p.damage("top-level key %q is not a bucket", e.key)
	}
	if len(e.value) < 16 {
		return Bucket{}, p.damage("header of bucket %q is cut short", e.key)
	}
	return Bucket{
		Name:   string(e.key),
		root:   binary.LittleEndian.Uint64(e.value),
		at:     int64(p.id)*int64(p.unit) + int64(e.start+len(e.key)),
		parent: p.id,
		inline: e.value[16:],
	}, nil
}

// Get returns the value of key in b. found reports whether the key exists.
func (f *File) Get(b Bucket, key []byte) (value []byte, found bool, err error) {
	copier := f.newCopier()
	defer copier.release()

	err = f.Guard(func() error {
		p, err := f.leafOf(b, copier.page, func(p page) (element, error) { return p.childFor(key) })
		if err != nil {
			return err
		}

		for i := range p.count {
			e, err := p.leaf(i)
			if err != nil {
				return err
			}
			if c := bytes.Compare(e.key, key); c >= 0 {
				value = copier.detach(e.value)
				found = c == 0
				break
			}
		}
		return nil
	})
	return value, found, err
}

// Last returns the last key of b and its value. Both are nil if b is empty.
func (f *File) Last(b Bucket) (key, value []byte, err error) {
	err = f.Guard(func() error {
		p, err := f.leafOf(b, f.page, func(p page) (element, error) { return p.branch(p.count - 1) })
		if err != nil {
			return err
		}
		if p.count == 0 {
			return nil
		}
		e, err := p.leaf(p.count - 1)
		key = e.key
		value = e.value
		return err
	})
	return key, value, err
}

// leafOf descends from the root of b to a leaf page. choose selects the child in every branch page.
func (f *File) leafOf(b Bucket, read func(id uint64) (page, error), choose func(branch page) (element, error)) (page, error) {
	p, err := f.bucketRoot(b)
	for range maxDepth {
		if err == nil {
			err = p.fits()
		}
		if err != nil {
			return p, err
		}
		if p.flags == flagLeaf {
			return p, nil
		}

		if p.flags != flagBranch || p.count == 0 {
			return page{}, p.damage("is not a branch page with children (flags %#x, %d children)", p.flags, p.count)
		}

		e, err := choose(p)
		if err != nil {
			return page{}, err
		}
		p, err = read(e.child)
		if err != nil {
			return page{}, err
		}
	}
	return page{}, p.damage("is deeper than %d levels", maxDepth)
}

func (f *File) bucketRoot(b Bucket) (page, error) {
	if b.root == 0 {
		return inline(b.parent, b.inline)
	}
	return f.page(b.root)
}

// childFor returns the element of a branch page whose child may contain key.
func (p page) childFor(key []byte) (element, error) {
	lo, hi := 0, p.count // the last child whose key is not above key lies in [lo, hi)
	for hi-lo > 1 {
		mid := (lo + hi) / 2
		e, err := p.branch(mid)
		if err != nil {
			return element{}, err
		}
		if bytes.Compare(e.key, key) <= 0 {
			lo = mid
		} else {
			hi = mid
		}
	}
	return p.branch(lo)
}

// Guard runs fn, which may read keys and values of the file. If the file was truncated in the meantime, Guard
// returns an error instead of a crash.
func (f *File) Guard(fn func() error) error { return f.m.guard(fn) }

// Walk visits every element of b in key order. It stops at the first damage.
func (f *File) Walk(b Bucket, visit func(key, value []byte) error) error {
	return f.NewScan(context.Background(), Scan{}).Walk(b, visit)
}

// page is a page with its overflow pages. It is known to be inside the database.
type page struct {
	id    uint64
	flags uint16
	count int
	data  []byte // including the header
	unit  int    // size of a single page; 0: inline
}

// page returns the page id with its overflow pages.
func (f *File) page(id uint64) (page, error) { return f.readPage(f.m.bytes, id) }

// readPage is like page, but gets the bytes from read.
func (f *File) readPage(read readFunc, id uint64) (page, error) {
	if id < 2 || id >= f.meta.Pages {
		return page{}, &Damage{Page: id, Text: fmt.Sprintf("outside the database of %d pages", f.meta.Pages)}
	}

	size := int64(f.meta.PageSize)
	off := int64(id) * size
	head, err := read(off, headerSize)
	if err != nil {
		return page{}, &Damage{Page: id, Text: "the file ends before this page"}
	}

	le := binary.LittleEndian
	if self := le.Uint64(head); self != id {
		return page{}, &Damage{Page: id, Text: fmt.Sprintf("has the page number %d in its header", self)}
	}
	overflow := uint64(le.Uint32(head[12:]))
	if overflow >= f.meta.Pages-id {
		return page{}, &Damage{Page: id, Text: fmt.Sprintf("%d overflow pages reach past the end of the database", overflow)}
	}

	data, err := read(off, size*int64(overflow+1))
	if err != nil {
		return page{}, &Damage{Page: id, Text: "the file ends inside this page"}
	}
	return page{id: id, flags: le.Uint16(data[8:]), count: int(le.Uint16(data[10:])), data: data, unit: f.meta.PageSize}, nil
}

// inline returns the page that a small bucket has in its value.
func inline(parent uint64, b []byte) (page, error) {
	if len(b) < headerSize {
		return page{}, &Damage{Page: parent, Text: "inline bucket is shorter than a page header"}
	}

	le := binary.LittleEndian
	p := page{id: parent, flags: le.Uint16(b[8:]), count: int(le.Uint16(b[10:])), data: b}
	if p.flags != flagLeaf {
		return page{}, p.damage("inline bucket has page flags %#x, not those of a leaf", p.flags)
	}

	id := le.Uint64(b)
	overflow := le.Uint32(b[12:])
	if id != 0 || overflow != 0 {
		return page{}, p.damage("inline bucket has the page number %d and %d overflow pages", id, overflow)
	}
	return p, nil
}

// fits checks that the headers of all elements are inside the page.
func (p page) fits() error {
	if headerSize+p.count*elemSize > len(p.data) {
		return p.damage("%d elements do not fit in %d bytes", p.count, len(p.data))
	}
	return nil
}

// element is an entry of a branch page (key, child) or a leaf page (key, value).
type element struct {
	start  int // offset of its data in the page
	key    []byte
	value  []byte
	child  uint64
	bucket bool // the value is a bucket
}

// branch returns element i of a branch page, for which fits must have succeeded.
func (p page) branch(i int) (element, error) {
	at := headerSize + i*elemSize
	e := p.data[at : at+elemSize]
	le := binary.LittleEndian
	start := uint64(at) + uint64(le.Uint32(e))
	end := start + uint64(le.Uint32(e[4:]))
	if end > uint64(len(p.data)) {
		return element{}, p.damage("key of element %d reaches past the page", i)
	}
	return element{start: int(start), key: p.data[start:end:end], child: le.Uint64(e[8:])}, nil
}

// leaf returns element i of a leaf page, for which fits must have succeeded.
func (p page) leaf(i int) (element, error) {
	at := headerSize + i*elemSize
	e := p.data[at : at+elemSize]
	le := binary.LittleEndian
	flags := le.Uint32(e)
	start := uint64(at) + uint64(le.Uint32(e[4:]))
	mid := start + uint64(le.Uint32(e[8:]))
	end := mid + uint64(le.Uint32(e[12:]))

	if end > uint64(len(p.data)) {
		return element{}, p.damage("element %d reaches past the page", i)
	}
	if flags&^elemBucket != 0 {
		return element{}, p.damage("element %d has unknown flags %#x", i, flags)
	}

	return element{
		start:  int(start),
		key:    p.data[start:mid:mid],
		value:  p.data[mid:end:end],
		bucket: flags&elemBucket != 0,
	}, nil
}

func (p page) damage(format string, args ...any) error {
	return &Damage{Page: p.id, Text: fmt.Sprintf(format, args...)}
}

// Graft prepares the database in f, which must be a private copy, so that opening it for writing is fast: it
// appends an empty free list, and changes the current meta page to refer to it. bbolt then reads that list,
// instead of all pages to find the free ones. It appends what it writes to the end of the file.
//
// No free page is lost permanently: a commit with NoFreelistSync removes the list, and bbolt searches for the
// free pages when it next opens the database. Below the old end of the database, only the meta pages change.
func Graft(f *os.File, size int64) error {
	file, err := New(f, size)
	if err != nil {
		return err
	}
	meta := file.Meta()
	if err := file.Close(); err != nil {
		return err
	}

	le := binary.LittleEndian
	list := make([]byte, meta.PageSize)
	le.PutUint64(list, meta.Pages)
	le.PutUint16(list[8:], flagFreelist)
	if _, err := f.WriteAt(list, int64(meta.Pages)*int64(meta.PageSize)); err != nil {
		return fmt.Errorf("append a free list: %w", err)
	}

	return meta.rewrite(f, meta.Pages, meta.Pages+1)
}

// rewrite changes the free list and the number of pages in the meta page.
func (m Meta) rewrite(f *os.File, freelist, pages uint64) error {
	le := binary.LittleEndian
	at := int64(m.Slot)*int64(m.PageSize) + headerSize
	b := make([]byte, metaSize)
	if _, err := f.ReadAt(b, at); err != nil {
		return fmt.Errorf("read meta page %d: %w", m.Slot, err)
	}
	le.PutUint64(b[32:], freelist)
	le.PutUint64(b[40:], pages)
	le.PutUint64(b[56:], checksum(b))
	if _, err := f.WriteAt(b, at); err != nil {
		return fmt.Errorf("write meta page %d: %w", m.Slot, err)
	}
	return nil
}
