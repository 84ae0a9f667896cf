package boltfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"reflect"
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// ErrNotBolt is returned by [New] if a file has no valid meta page.
var ErrNotBolt = errors.New("not a bbolt database")

// Damage is a violation of the format.
type Damage struct {
	Page uint64 // the page that contains it
	Text string
}

func (d *Damage) Error() string { return fmt.Sprintf("page %d: %s", d.Page, d.Text) }

// IsDamage reports whether err is about the content of a file, and not an error while reading it.
func IsDamage(err error) bool {
	return errors.Is(err, ErrNotBolt) || errors.As(err, new(*Damage))
}

// MaxPageSize is the largest page size for which bbolt finds the second meta page. A larger one is refused.
const MaxPageSize = 1 << 16

const (
	magic      = 0xED0CDAED
	version    = 2
	headerSize = 16
	elemSize   = 16
	metaSize   = 64
	noFreelist = ^uint64(0)

	// minPageSize is the smallest page size that is accepted, in bytes.
	minPageSize = 1 << 10

	flagBranch   = 0x01
	flagLeaf     = 0x02
	flagMeta     = 0x04
	flagFreelist = 0x10

	elemBucket = 0x01
)

// Meta is the content of a meta page.
type Meta struct {
	PageSize int    // bytes
	Root     uint64 // page of the root bucket
	Freelist uint64 // page of the free list
	HasFree  bool   // the file contains the free list
	Pages    uint64 // high water mark: number of pages, including free ones
	TxID     uint64
	Slot     int // number of the meta page: 0 or 1
}

// File is an open database. Its methods can be called concurrently.
type File struct {
	m      *mapping
	size   int64 // size of the database in bytes, without any data after it
	meta   Meta
	stale  error // why the other meta page is not valid, or nil
	copied bool  // both meta pages have the same state
}

// New opens the database in the first size bytes of f. f must stay open until Close, which does not close it.
func New(f *os.File, size int64) (*File, error) {
	if size < 2*minPageSize {
		return nil, fmt.Errorf("%w: %d bytes are too few", ErrNotBolt, size)
	}
	m, err := newMapping(f, size)
	if err != nil {
		return nil, err
	}
	file := &File{m: m, size: size}
	if err := m.guard(file.readMeta); err != nil {
		m.close()
		return nil, err
	}
	return file, nil
}

// Close unmaps the file. Keys and values that were returned before become invalid.
func (f *File) Close() error { return f.m.close() }

// Meta returns the current meta page, as it was when the file was opened.
func (f *File) Meta() Meta { return f.meta }

// Latest returns the ID of the last committed transaction, which may be later than that in Meta. bbolt writes
// the pages of a transaction before its meta page, and does not reuse pages of the previous transaction. So
// while Latest returns the TxID of Meta, all that was read so far is consistent.
func (f *File) Latest() (uint64, error) {
	now := &File{m: f.m, size: f.size}
	if err := f.m.guard(now.readMeta); err != nil {
		return 0, err
	}
	return now.meta.TxID, nil
}

// Size returns the size of the database in bytes, as bbolt defines it: up to its high water mark.
func (f *File) Size() int64 { return int64(f.meta.Pages) * int64(f.meta.PageSize) }

// SizeIn returns the size of the database in f. The file itself may be larger, because bbolt extends it in
// advance.
func SizeIn(f *os.File) (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	db, err := New(f, info.Size())
	if err != nil {
		return 0, err
	}
	return db.Size(), db.Close()
}

// StaleMeta returns why the other meta page is not valid, or nil.
func (f *File) StaleMeta() error { return f.stale }

// Streamed reports whether bbolt's Tx.WriteTo may have written the database: it writes the same state to both
// meta pages. In a database in use, they only have the same state after a transaction that wrote nothing.
func (f *File) Streamed() bool { return f.copied }

// readMeta finds the page size and the current meta page. Like bbolt, it first tries page 0, and then page 1
// for every possible page size.
func (f *File) readMeta() error {
	zero, err0 := f.metaAt(0, 0)
	if err0 == nil {
		one, err1 := f.metaAt(int64(zero.PageSize), 1)
		switch {
		case err1 != nil:
			f.meta = zero
			f.stale = err1
		case one.TxID > zero.TxID:
			f.meta = one
		default:
			f.meta = zero
		}

		// In a copy that bbolt has streamed, page 1 repeats page 0 with the previous transaction ID.
		one.TxID++
		one.Slot = 0
		f.copied = err1 == nil && one == zero
		return f.checkMeta()
	}

	for size := int64(minPageSize); size <= MaxPageSize; size <<= 1 {
		if one, err := f.metaAt(size, 1); err == nil && int64(one.PageSize) == size {
			f.meta = one
			f.stale = err0
			return f.checkMeta()
		}
	}
	return fmt.Errorf("%w: %w", ErrNotBolt, err0)
}

func (f *File) metaAt(off int64, slot int) (Meta, error) {
	b, err := f.m.bytes(off, headerSize+metaSize)
	if err != nil {
		return Meta{}, &Damage{Page: uint64(slot), Text: "the file ends before this meta page"}
	}

	b = b[headerSize:]
	le := binary.LittleEndian
	if le.Uint32(b) != magic {
		return Meta{}, &Damage{Page: uint64(slot), Text: "no magic number"}
	}
	if v := le.Uint32(b[4:]); v != version {
		return Meta{}, &Damage{Page: uint64(slot), Text: fmt.Sprintf("meta page has version %d, not %d", v, version)}
	}
	if checksum(b) != le.Uint64(b[56:]) {
		return Meta{}, &Damage{Page: uint64(slot), Text: "meta page fails its checksum"}
	}

	m := Meta{
		PageSize: int(le.Uint32(b[8:])),
		Root:     le.Uint64(b[16:]),
		Freelist: le.Uint64(b[32:]),
		HasFree:  le.Uint64(b[32:]) != noFreelist,
		Pages:    le.Uint64(b[40:]),
		TxID:     le.Uint64(b[48:]),
		Slot:     slot,
	}
	if m.PageSize < minPageSize || m.PageSize > MaxPageSize || m.PageSize&(m.PageSize-1) != 0 {
		return Meta{}, &Damage{Page: uint64(slot), Text: fmt.Sprintf("page size %d is not a power of two from %d to %d", m.PageSize, minPageSize, MaxPageSize)}
	}
	return m, nil
}

// checksum returns the checksum of the meta page in b.
func checksum(b []byte) uint64 {
	sum := fnv.New64a()
	sum.Write(b[:56])
	return sum.Sum64()
}

func (f *File) checkMeta() error {
	have := uint64(f.size) / uint64(f.meta.PageSize)
	if f.meta.Pages > have {
		return &Damage{Page: uint64(f.meta.Slot), Text: fmt.Sprintf(
			"cut short, %d bytes of %.0f", f.size, float64(f.meta.Pages)*float64(f.meta.PageSize))}
	}
	if f.meta.TxID > 1<<62 {
		return &Damage{Page: uint64(f.meta.Slot), Text: fmt.Sprintf("transaction ID %d is impossibly high", f.meta.TxID)}
	}
	if f.meta.Root < 2 || f.meta.Root >= f.meta.Pages {
		return &Damage{Page: uint64(f.meta.Slot), Text: fmt.Sprintf("root page %d is outside the database of %d pages", f.meta.Root, f.meta.Pages)}
	}
	return nil
}

// errShrunk is returned if the file was truncated while it was being read.
var errShrunk = errors.New("the file became shorter while it was being read")

// ErrUnreadable is returned if the disk cannot read a part of the file.
var ErrUnreadable = errors.New("read error of the disk")

// window is the number of bytes that may be read from the mapping before its memory is released. Releasing it
// only removes page table entries: the data remains in the page cache.
const window = 32 << 20

// Reading one byte can make a whole region of 2 MiB resident, and the pages of an old database are in random order. So each
// region that is read also counts as a part of the window.
const (
	regionBits = 21
	maxRegions = 64
)

// mapping provides the bytes of a file, with bounds checks.
type mapping struct {
	file     *os.File
	copiers  sync.Pool // of *pageCopier
	branches branchCache
	path     string
	data     []byte
	touched  atomic.Int64                 // bytes returned since the memory was last released
	regions  [4 * maxRegions]atomic.Int64 // 1 + the numbers of the regions that were read since then, by their remainders
	unmap    func() error
	forget   func()
}

// bytes returns n bytes at off, or io.ErrUnexpectedEOF. They are valid until close.
func (m *mapping) bytes(off, n int64) ([]byte, error) {
	if off < 0 || n < 0 || off > int64(len(m.data))-n {
		return nil, io.ErrUnexpectedEOF
	}

	cost := n
	region := off>>regionBits + 1
	if m.regions[region%int64(len(m.regions))].Swap(region) != region {
		cost += window / maxRegions
	}

	if m.touched.Add(cost) > window {
		m.touched.Store(0)
		for i := range m.regions {
			m.regions[i].Store(0)
		}
		m.forget()
	}

	return m.data[off : off+n : off+n], nil
}

func (m *mapping) close() error {
	m.data = nil
	return m.unmap()
}

// guard runs fn. If fn faults because the mapped file was truncated or cannot be read, guard returns an error.
func (m *mapping) guard(fn func() error) (err error) {
	old := debug.SetPanicOnFault(true)
	defer func() {
		debug.SetPanicOnFault(old)
		if r := recover(); r != nil {
			fault, ok := r.(interface{ Addr() uintptr })
			if !ok {
				panic(r)
			}
			err = m.explainFault(fault.Addr())
		}
	}()
	return fn()
}

// explainFault returns the cause of a fault. The address may belong to another mapping.
func (m *mapping) explainFault(address uintptr) error {
	offset := address - reflect.ValueOf(m.data).Pointer()
	info, err := os.Stat(m.path)
	switch {
	case err != nil, offset >= uintptr(len(m.data)):
		return fmt.Errorf("%w, or %w", ErrUnreadable, errShrunk)
	case info.Size() <= int64(offset):
		return fmt.Errorf("%s: %w", m.path, errShrunk)
	}
	return fmt.Errorf("%s: %w at byte %d", m.path, ErrUnreadable, offset)
}
