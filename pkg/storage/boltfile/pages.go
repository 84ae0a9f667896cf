package boltfile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"os"
	"slices"
)

// Pages reads single pages of a file, in use or free. Unlike [File], it needs no meta page, and the file may be cut short.
type Pages struct {
	Metas []Meta // the valid ones, newest first

	f File
}

// Node is a branch or a leaf.
type Node struct {
	Branch   bool
	Elements []Element
	Intact   bool // false: the layout is damaged, and Elements has those that can still be located
}

// Element is an entry of a node. Its slices are valid until the file is closed.
type Element struct {
	Key, Value []byte
	Child      uint64 // in a branch
	Bucket     bool   // Value is the argument of [BucketIn]
}

// OpenPages opens f, which must stay open until Close.
func OpenPages(f *os.File) (*Pages, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}

	p := &Pages{f: File{m: &mapping{unmap: func() error { return nil }, forget: func() {}}, size: info.Size()}}
	if p.f.size == 0 {
		return p, nil
	}

	if p.f.m, err = newMapping(f, p.f.size); err != nil {
		return nil, err
	}
	if err := p.Guard(p.findPageSize); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// ReadPages calls read with the pages of the file at path, within [Pages.Guard].
func ReadPages(path string, read func(*Pages) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	pages, err := OpenPages(f)
	if err != nil {
		return err
	}
	defer pages.Close()
	return pages.Guard(func() error { return read(pages) })
}

// findPageSize reads the meta pages. Without them, it takes the size at which most pages have their own number.
func (p *Pages) findPageSize() error {
	if m, err := p.f.metaAt(0, 0); err == nil {
		p.Metas = append(p.Metas, m)
	}
	for size := minPageSize; size <= MaxPageSize; size <<= 1 {
		if m, err := p.f.metaAt(int64(size), 1); err == nil && m.PageSize == size {
			p.Metas = append(p.Metas, m)
		}
	}

	slices.SortFunc(p.Metas, func(a, b Meta) int { return cmp.Compare(b.TxID, a.TxID) })
	if len(p.Metas) > 0 {
		p.setPageSize(p.Metas[0].PageSize)
		return nil
	}

	best := 0
	most := -1
	for size := minPageSize; size <= MaxPageSize; size <<= 1 {
		p.setPageSize(size)
		found := 0
		for id := range p.Count() {
			if p.hasHeader(id) {
				found++
			}
		}
		if found > most {
			best = size
			most = found
		}
	}

	p.setPageSize(best)
	return nil
}

func (p *Pages) setPageSize(size int) {
	p.f.meta = Meta{PageSize: size, Pages: uint64(p.f.size) / uint64(size)}
}

// hasHeader reports whether a page begins with its own number and a known type.
func (p *Pages) hasHeader(id uint64) bool {
	size := int64(p.f.meta.PageSize)
	b, err := p.f.m.bytes(int64(id)*size, size)
	le := binary.LittleEndian
	return err == nil && le.Uint64(b) == id && slices.Contains([]uint16{flagBranch, flagLeaf, flagFreelist}, le.Uint16(b[8:]))
}

// Close unmaps the file.
func (p *Pages) Close() { _ = p.f.Close() } // the file was only read

// Count returns the number of pages.
func (p *Pages) Count() uint64 { return p.f.meta.Pages }

// Guard is like [File.Guard]. All access to nodes needs it.
func (p *Pages) Guard(fn func() error) error { return p.f.m.guard(fn) }

// Release releases the memory of the pages that were read. Their slices stay valid.
func (p *Pages) Release() { p.f.m.forget() }

// Node returns the node that begins at a page. It has no elements if there is none.
func (p *Pages) Node(id uint64) Node {
	at, err := p.f.page(id)
	isNode := at.flags == flagBranch || at.flags == flagLeaf
	if err != nil || !isNode || at.count == 0 {
		return Node{}
	}

	for n := 1; n < len(at.data)/at.unit; n++ {
		if p.hasHeader(id + uint64(n)) { // another node has overwritten this overflow page, or was there before
			at.data = at.data[:n*at.unit]
		}
	}
	return at.node()
}

// SplitsAfter reports whether a sector begins within the n bytes after a text in the node at a page.
func (p *Pages) SplitsAfter(id uint64, text string, n int) bool {
	const sector = 512
	at, err := p.f.page(id)
	i := bytes.Index(at.data, []byte(text))
	return err == nil && i >= 0 && (i+len(text)+n-1)%sector < n
}

// BucketIn returns the top page of the bucket in an element. For an inline bucket, it returns 0 and the leaf.
func BucketIn(value []byte) (top uint64, leaf Node) {
	b, err := newBucket(page{}, element{bucket: true, value: value})
	if err != nil || b.root != 0 {
		return b.root, Node{}
	}

	p, err := inline(0, b.inline)
	if err != nil {
		return 0, Node{}
	}
	return 0, p.node()
}

func (p page) node() Node {
	if p.fits() != nil {
		return Node{}
	}

	n := Node{Branch: p.flags == flagBranch, Elements: make([]Element, 0, p.count)}
	read := p.leaf
	if n.Branch {
		read = p.branch
	}

	next := headerSize + p.count*elemSize
	for i := range p.count {
		if e, err := read(i); err == nil && e.start >= next {
			n.Elements = append(n.Elements, Element{e.key, e.value, e.child, e.bucket})
			next = e.start + len(e.key) + len(e.value)
		}
	}

	n.Intact = len(n.Elements) == p.count && p.check(bounds{}, read) == nil
	return n
}
