package boltfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os"
)

// Remover removes elements from a bucket of a database, which must be a private copy.
//
// bbolt would rewrite every page that loses an element, and merge small pages in an order that differs
// between runs. Remover changes leaf pages in place, and only creates new branch pages, at the end of the
// database. This is fast, and the same input always results in the same bytes. Remover drops the free list,
// and does not add the pages that are no longer used: bbolt searches for free pages when it next opens the
// database.
//
// If the bucket is small or becomes empty, it gets a root page of its own. bbolt would store it inline, and
// does so after the next change.
type Remover struct {
	Gone func(key, value []byte) (bool, error) // reports whether to remove an element
	Out  io.Writer                             // where Write writes to

	buffered  []byte // data from Write, beginning with the first page that was not inspected yet
	pageSize  int    // 0: not known yet
	unchanged []bool // by page: nothing on it is removed

	f       *os.File
	meta    Meta
	leaf    page
	kept    []element // the elements of leaf that are not removed
	level   []child   // the pages of the current level of the new tree
	changed bool
}

// lookahead is the number of bytes that must be available from a page on before it is inspected. Most pages
// with their overflow pages are not larger.
const lookahead = 2 * MaxPageSize

// Write writes b, a part of the database, to Out. Meanwhile it inspects the pages in b, so that Remove need
// not read pages again from which nothing is removed. It calls Gone for everything that looks like an
// element, in any order.
func (r *Remover) Write(b []byte) (int, error) {
	inspected := make(chan struct{})
	go func() {
		defer close(inspected)
		r.inspect(b)
	}()
	n, err := r.Out.Write(b)
	<-inspected
	return n, err
}

func (r *Remover) inspect(b []byte) {
	r.buffered = append(r.buffered, b...)
	if r.pageSize == 0 {
		meta, err := (&File{m: &mapping{data: r.buffered}}).metaAt(0, 0)
		r.pageSize = meta.PageSize
		if err != nil {
			r.pageSize = MaxPageSize // a guess: if it is wrong, pages do not have the expected numbers, and Remove reads all of them
		}
	}
	rest := r.buffered
	for ; len(rest) >= lookahead; rest = rest[r.pageSize:] {
		r.unchanged = append(r.unchanged, r.isUnchanged(uint64(len(r.unchanged)), rest))
	}
	r.buffered = append(r.buffered[:0], rest...)
}

// isUnchanged reports whether b begins with a complete leaf page from which nothing is removed.
func (r *Remover) isUnchanged(id uint64, b []byte) bool {
	le := binary.LittleEndian
	size := (int64(le.Uint32(b[12:])) + 1) * int64(r.pageSize)
	if le.Uint64(b) != id || le.Uint16(b[8:]) != flagLeaf || size > int64(len(b)) {
		return false
	}

	p := page{id: id, flags: flagLeaf, count: int(le.Uint16(b[10:])), data: b[:size], unit: r.pageSize}
	if p.count == 0 || p.checkLeaf(bounds{}) != nil {
		return false
	}

	for i := range p.count {
		e, err := p.leaf(i)
		if err != nil {
			return false
		}
		if gone, err := r.Gone(e.key, e.value); gone || err != nil {
			return false
		}
	}
	return true
}

// Remove removes the elements for which Gone returns true from a bucket of the database in the first size
// bytes of f. It visits each element once, in order, except on pages for which Write has already found that
// nothing is removed.
func (r *Remover) Remove(ctx context.Context, f *os.File, size int64, bucket string) error {
	db, err := New(f, size)
	if err != nil {
		return err
	}
	defer db.Close()

	b, found, err := db.Bucket(bucket)
	if err != nil {
		return err
	}
	if !found {
		return nil
	}

	r.f = f
	r.meta = db.Meta()
	err = db.NewScan(ctx, Scan{known: r.unchanged}).walk(b, func(p page, e element) error {
		if err := r.nextPage(p); err != nil {
			return err
		}
		if p.data == nil {
			r.level = append(r.level, child{bytes.Clone(e.key), p.id})
			return nil
		}
		remove, err := r.Gone(e.key, e.value)
		if !remove {
			r.kept = append(r.kept, e)
		}
		return err
	})
	if err != nil {
		return err
	}

	if !r.changed && len(r.kept) == r.leaf.count { // neither an earlier leaf nor the last one has lost an element
		return nil
	}
	if err := r.nextPage(page{}); err != nil {
		return err
	}
	return r.finish(b)
}

// child is the entry for a page in its parent.
type child struct {
	first []byte // first key of the page
	id    uint64
}

// nextPage completes the current leaf page, whose elements have all been visited, and continues with next.
func (r *Remover) nextPage(next page) error {
	if next.id == r.leaf.id && r.leaf.data != nil {
		return nil
	}

	if len(r.kept) > 0 {
		c := child{bytes.Clone(r.kept[0].key), r.leaf.id}
		if len(r.kept) < r.leaf.count {
			if r.leaf.unit == 0 { // the bucket was inline
				c.id = r.meta.Pages
			}
			if err := r.write(c.id, flagLeaf, r.kept); err != nil {
				return err
			}
		}
		r.level = append(r.level, c)
	}

	r.changed = r.changed || len(r.kept) < r.leaf.count
	r.leaf = next
	r.kept = r.kept[:0]
	return nil
}

// write writes a page with its overflow pages.
func (r *Remover) write(id uint64, flags uint16, elements []element) error {
	size := headerSize + len(elements)*elemSize
	for _, e := range elements {
		size += len(e.key) + len(e.value)
	}
	pages := max(1, (size+r.meta.PageSize-1)/r.meta.PageSize)
	if len(elements) > math.MaxUint16 {
		return fmt.Errorf("page %d: %d elements are too many", id, len(elements))
	}

	b := make([]byte, headerSize, pages*r.meta.PageSize)
	le := binary.LittleEndian
	le.PutUint64(b, id)
	le.PutUint16(b[8:], flags)
	le.PutUint16(b[10:], uint16(len(elements)))
	le.PutUint32(b[12:], uint32(pages-1))

	at := headerSize + len(elements)*elemSize
	for _, e := range elements {
		pos := uint32(at - len(b))
		if flags == flagBranch {
			b = le.AppendUint32(le.AppendUint32(b, pos), uint32(len(e.key)))
			b = le.AppendUint64(b, e.child)
		} else {
			b = le.AppendUint32(le.AppendUint32(b, 0), pos)
			b = le.AppendUint32(le.AppendUint32(b, uint32(len(e.key))), uint32(len(e.value)))
		}
		at += len(e.key) + len(e.value)
	}
	for _, e := range elements {
		b = append(append(b, e.key...), e.value...)
	}

	if _, err := r.f.WriteAt(b[:cap(b)], int64(id)*int64(r.meta.PageSize)); err != nil {
		return fmt.Errorf("write page %d: %w", id, err)
	}
	r.meta.Pages = max(r.meta.Pages, id+uint64(pages))
	return nil
}

// finish creates the branch pages, and updates the bucket's root and the meta page.
func (r *Remover) finish(b Bucket) error {
	for len(r.level) > 1 {
		if err := r.addLevel(); err != nil {
			return err
		}
	}

	if len(r.level) == 0 {
		r.level = []child{{id: r.meta.Pages}}
		if err := r.write(r.meta.Pages, flagLeaf, nil); err != nil {
			return err
		}
	}

	root := binary.LittleEndian.AppendUint64(nil, r.level[0].id)
	if _, err := r.f.WriteAt(root, b.at); err != nil {
		return fmt.Errorf("write the root of bucket %q: %w", b.Name, err)
	}

	return r.meta.rewrite(r.f, noFreelist, r.meta.Pages)
}

// addLevel creates the branch pages above the current level. Each has at least two children, because bbolt
// requires that.
func (r *Remover) addLevel() error {
	var above []child
	for rest := r.level; len(rest) > 0; {
		var page []element
		size := headerSize
		for _, c := range rest {
			size += elemSize + len(c.first)
			if size > r.meta.PageSize && len(page) >= 2 {
				break
			}
			page = append(page, element{key: c.first, child: c.id})
		}

		if len(rest) == len(page)+1 && len(page) > 2 {
			page = page[:len(page)-1]
		}

		above = append(above, child{rest[0].first, r.meta.Pages})
		if err := r.write(r.meta.Pages, flagBranch, page); err != nil {
			return err
		}
		rest = rest[len(page):]
	}

	r.level = above
	return nil
}
