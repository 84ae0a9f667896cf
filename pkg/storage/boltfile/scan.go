package boltfile

import (
	"bytes"
	"context"
	"encoding/binary"
)

// Scan reads the file once, bucket by bucket. It remembers all pages that it has read. So a page with two
// references is damage, and so is every cycle.
type Scan struct {
	Reverse  bool                // visit elements from the last to the first
	Progress func(n int64)       // called with the size of every page in bytes; may be nil
	Damaged  func(*Damage) error // called for all damage, after which the scan continues unless it returns an error; nil: the scan ends at the first damage

	// Exact also requires that the first key of a page equals its key in the parent. bbolt writes nothing else, but
	// can read it, so a repair by hand may leave it.
	Exact bool

	known []bool // by page: do not read it, but visit it once, with its first key according to its parent

	f        *File
	ctx      context.Context
	seen     bitmap
	reported int64 // bytes passed to Progress
}

// NewScan prepares a scan with the options in opts. The scan ends with the error of ctx when ctx ends.
func (f *File) NewScan(ctx context.Context, opts Scan) *Scan {
	s := opts
	s.f = f
	s.ctx = ctx
	s.seen = newBitmap(f.meta.Pages)
	return &s
}

// Buckets returns the top-level buckets. Unlike [File.Buckets], it remembers the pages that contain them, and
// can continue after damage.
func (s *Scan) Buckets() (list []Bucket, err error) {
	err = s.f.Guard(func() error {
		return s.descend(s.f.meta.Root, bounds{}, 0, func(p page, e element) error {
			b, err := newBucket(p, e)
			if err != nil {
				return s.damaged(err)
			}
			list = append(list, b)
			return nil
		})
	})
	return list, err
}

// Walk visits every element of b in key order, or in reverse. The slices are valid until the file is closed.
func (s *Scan) Walk(b Bucket, visit func(key, value []byte) error) error {
	return s.walk(b, func(_ page, e element) error { return visit(e.key, e.value) })
}

// walk is Walk with the page of every element.
func (s *Scan) walk(b Bucket, visit visitor) error {
	each := func(p page, e element) error {
		if e.bucket {
			return s.damaged(p.damage("bucket %q contains a bucket %q: etcd does not nest buckets", b.Name, e.key))
		}
		return visit(p, e)
	}

	return s.f.Guard(func() error {
		if b.root != 0 {
			return s.descend(b.root, bounds{}, 0, each)
		}

		p, err := inline(b.parent, b.inline)
		if err != nil {
			return s.damaged(err)
		}
		return s.leaf(p, bounds{}, each)
	})
}

func (s *Scan) report(n int64) {
	if s.Progress != nil {
		s.Progress(n)
	}
	s.reported += n
}

type visitor func(p page, e element) error

// descend visits the page id and all pages below it. Their keys must be within in.
func (s *Scan) descend(id uint64, in bounds, depth int, visit visitor) error {
	if err := s.ctx.Err(); err != nil {
		return err
	}

	if id < uint64(len(s.known)) && s.known[id] {
		size := int64(s.f.meta.PageSize)
		if _, err := s.f.m.bytes(int64(id)*size, size); err != nil { // count it as read, because the kernel maps it together with its neighbors
			return err
		}
		return visit(page{id: id}, element{key: in.lo})
	}

	p, err := s.f.page(id)
	if err != nil {
		return s.damaged(err)
	}
	for i := range uint64(len(p.data) / s.f.meta.PageSize) {
		if s.seen.set(id + i) {
			return s.damaged(p.damage("is referenced twice (at its page %d)", id+i))
		}
	}

	s.report(int64(len(p.data)))
	switch {
	case p.flags == flagLeaf && p.count == 0 && id != s.f.meta.Root:
		return s.damaged(p.damage("is a leaf page without elements")) // bbolt frees such pages
	case p.flags == flagLeaf:
		return s.leaf(p, in, visit)
	case p.flags != flagBranch:
		return s.damaged(p.damage("has page flags %#x, neither branch nor leaf", p.flags))
	case depth >= maxDepth:
		return s.damaged(p.damage("is deeper than %d levels", maxDepth))
	}
	return s.branch(p, in, depth, visit)
}

func (s *Scan) branch(p page, in bounds, depth int, visit visitor) error {
	if err := p.checkBranch(in); err != nil {
		if err := s.damaged(err); err != nil {
			return err
		}
	}

	return s.each(p, func(i int) error {
		e, err := p.branch(i)
		if err != nil {
			return s.damaged(err)
		}

		below := bounds{lo: e.key, hi: in.hi, exact: s.Exact}
		if i+1 < p.count {
			if next, err := p.branch(i + 1); err == nil {
				below.hi = next.key
			}
		}
		return s.descend(e.child, below, depth+1, visit)
	})
}

func (s *Scan) leaf(p page, in bounds, visit visitor) error {
	if err := p.checkLeaf(in); err != nil {
		if err := s.damaged(err); err != nil {
			return err
		}
	}
	return s.each(p, func(i int) error {
		e, err := p.leaf(i)
		if err != nil {
			return s.damaged(err)
		}
		return visit(p, e)
	})
}

// each calls do with the index of every element, in the direction of the scan.
func (s *Scan) each(p page, do func(i int) error) error {
	if p.fits() != nil {
		return nil // checkLeaf or checkBranch has reported this
	}
	for n := range p.count {
		i := n
		if s.Reverse {
			i = p.count - 1 - n
		}
		if err := do(i); err != nil {
			return err
		}
	}
	return nil
}

// damaged passes damage to s.Damaged, if it is set. It returns any other error, which ends the scan.
func (s *Scan) damaged(err error) error {
	d, ok := err.(*Damage)
	if !ok || s.Damaged == nil {
		return err
	}
	return s.Damaged(d)
}

// bounds are the limits for the keys on a page, according to the branch pages above it: from lo up to, but
// not including, hi. nil means that there is no limit.
type bounds struct {
	lo, hi []byte
	exact  bool // lo is the first key
}

// checkLeaf checks that the keys are in order and within their bounds. It also checks that the data of the
// elements is in order and without gaps, as bbolt writes it, so that a changed bit in an offset or a length
// is always found. The number of overflow pages must fit, too: bbolt allocates as many as needed, and old
// versions one more.
func (p page) checkLeaf(in bounds) error {
	return p.check(in, func(i int) (element, error) { return p.leaf(i) })
}

// checkBranch checks a branch page in the same way. It must have children.
func (p page) checkBranch(in bounds) error {
	if p.count == 0 {
		return p.damage("is a branch page without children")
	}
	return p.check(in, func(i int) (element, error) { return p.branch(i) })
}

func (p page) check(in bounds, elem func(int) (element, error)) error {
	if err := p.fits(); err != nil {
		return err
	}

	next := headerSize + p.count*elemSize
	var prev []byte
	for i := range p.count {
		e, err := elem(i)
		if err != nil {
			return nil // reported when the element is visited
		}

		switch {
		case e.start != next:
			return p.damage("data of element %d starts at byte %d, not at %d", i, e.start, next)
		case i > 0 && bytes.Compare(prev, e.key) >= 0:
			return p.damage("key %x of element %d does not follow key %x", e.key, i, prev)
		case i == 0 && in.lo != nil && bytes.Compare(e.key, in.lo) < 0:
			return p.damage("first key %x is below %x, its key in the parent page", e.key, in.lo)
		case i == 0 && in.exact && !bytes.Equal(e.key, in.lo):
			return p.damage("first key %x is not %x, its key in the parent page", e.key, in.lo)
		case in.hi != nil && bytes.Compare(e.key, in.hi) >= 0:
			return p.damage("key %x of element %d is not below %x, where the next page begins", e.key, i, in.hi)
		}

		next += len(e.key) + len(e.value)
		prev = e.key
	}

	rest := len(p.data) - next
	switch {
	case p.unit > 0 && rest > p.unit:
		return p.damage("has more pages than its %d bytes need: %d", next, len(p.data)/p.unit)
	case p.unit == 0 && rest != 0:
		return p.damage("an inline bucket has %d bytes too many", rest)
	}
	return nil
}

// CheckFree checks what the scan has not read, after all buckets were walked: the headers of the meta pages,
// and the free list. If the file contains a free list, it must have exactly the pages that are not in use.
// CheckFree reports the remaining bytes as progress, so that a complete scan has reported the size of the
// database.
func (s *Scan) CheckFree() error {
	s.report(s.f.Size() - s.reported)
	if err := s.f.Guard(s.checkMetaHeaders); err != nil {
		return err
	}

	if !s.f.meta.HasFree {
		return nil // without a free list, all other pages are free
	}

	return s.f.Guard(func() error {
		p, err := s.f.page(s.f.meta.Freelist)
		if err != nil {
			return s.damaged(err)
		}
		if err := s.checkFreePage(p); err != nil {
			return s.damaged(err)
		}

		for id := uint64(2); id < s.f.meta.Pages; id++ {
			if !s.seen.set(id) {
				err := &Damage{Page: id, Text: "is neither in use nor on the free list"}
				if err := s.damaged(err); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// checkMetaHeaders checks the headers of the meta pages, which their checksums do not cover.
func (s *Scan) checkMetaHeaders() error {
	for slot := range 2 {
		p := page{id: uint64(slot)}
		head, err := s.f.m.bytes(int64(slot*s.f.meta.PageSize), headerSize)
		if err != nil {
			return s.damaged(p.damage("the file ends before this meta page"))
		}

		le := binary.LittleEndian
		if self := le.Uint64(head); self != p.id {
			if err := s.damaged(p.damage("has the page number %d in its header", self)); err != nil {
				return err
			}
		}
		if flags := le.Uint16(head[8:]); flags != flagMeta {
			if err := s.damaged(p.damage("has page flags %#x, not those of a meta page", flags)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Scan) checkFreePage(p page) error {
	if p.flags != flagFreelist {
		return p.damage("has page flags %#x, not those of a free list", p.flags)
	}
	for i := range uint64(len(p.data) / s.f.meta.PageSize) {
		if s.seen.set(p.id + i) {
			return p.damage("is the free list, but also in use")
		}
	}

	ids := p.data[headerSize:]
	count := uint64(p.count)
	if count == 0xFFFF { // the header can only count to 0xFFFE: the first entry contains the length
		count = binary.LittleEndian.Uint64(ids)
		ids = ids[8:]
	}
	if count > uint64(len(ids)/8) {
		return p.damage("%d free pages do not fit on the free list", count)
	}

	for i := range count {
		id := binary.LittleEndian.Uint64(ids[i*8:])
		if id < 2 || id >= s.f.meta.Pages {
			return p.damage("free page %d is outside the database", id)
		}
		if s.seen.set(id) {
			return p.damage("free page %d is in use, or twice on the list", id)
		}
	}
	return nil
}

// bitmap has one bit per page.
type bitmap []uint64

func newBitmap(n uint64) bitmap { return make(bitmap, (n+63)/64) }

// set sets bit i, and reports whether it was already set.
func (b bitmap) set(i uint64) bool {
	mask := uint64(1) << (i % 64)
	was := b[i/64]&mask != 0
	b[i/64] |= mask
	return was
}
