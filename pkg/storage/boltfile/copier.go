package boltfile

import (
	"bytes"
	"sync"
)

// maxCopy is the size in bytes of the largest page, with its overflow pages, that a pageCopier copies.
const maxCopy = 128 << 10

// readFunc returns n bytes of the file at off, or io.ErrUnexpectedEOF.
type readFunc func(off, n int64) ([]byte, error)

// pageCopier reads single pages with system calls. For scattered reads, that is cheaper than the mapping, where the kernel
// maps up to 2 MiB for each page, which must soon be released again.
type pageCopier struct {
	f      *File
	off    int64 // of buffer in the file
	filled int64 // valid bytes in buffer
	buffer [maxCopy]byte
}

// newCopier returns a pageCopier, which the caller must release.
func (f *File) newCopier() *pageCopier {
	c, ok := f.m.copiers.Get().(*pageCopier)
	if !ok {
		c = new(pageCopier)
	}
	c.f = f
	c.filled = 0
	return c
}

func (c *pageCopier) release() { c.f.m.copiers.Put(c) }

// page returns a page with its overflow pages. A leaf is valid until the next call.
func (c *pageCopier) page(id uint64) (page, error) {
	if p, found := c.f.m.branches.get(id); found {
		return p, nil
	}
	p, err := c.f.readPage(c.read, id)
	if err == nil && p.flags == flagBranch {
		c.f.m.branches.add(p)
	}
	return p, err
}

// read is a readFunc whose result is valid until the next call. It leaves large pages and all errors to the mapping.
func (c *pageCopier) read(off, n int64) ([]byte, error) {
	if off == c.off && n <= c.filled {
		return c.buffer[:n:n], nil
	}

	c.filled = 0
	size := max(n, int64(c.f.meta.PageSize))
	if size > maxCopy || off > int64(len(c.f.m.data))-size {
		return c.f.m.bytes(off, n)
	}
	if _, err := c.f.m.file.ReadAt(c.buffer[:size], off); err != nil {
		return c.f.m.bytes(off, n)
	}

	c.off = off
	c.filled = size
	return c.buffer[:n:n], nil
}

// detach returns a part of the last result of read in memory that stays valid until the file is closed.
func (c *pageCopier) detach(part []byte) []byte {
	if c.filled == 0 {
		return part
	}
	return bytes.Clone(part)
}

// maxBranches is the size in bytes of a full branchCache, which is enough for a database of about 500 MB. In a larger one,
// the other branch pages are read for each key, so that the memory does not grow with the database.
const maxBranches = 4 << 20

// branchCache contains copies of the first branch pages that were read. Each of them is on the path to many keys.
type branchCache struct {
	mutex sync.Mutex
	pages map[uint64]page
	size  int // bytes
}

func (c *branchCache) get(id uint64) (p page, found bool) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	p, found = c.pages[id]
	return p, found
}

// add stores a copy of p, unless the cache is full.
func (c *branchCache) add(p page) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.size+len(p.data) > maxBranches {
		return
	}

	if c.pages == nil {
		c.pages = map[uint64]page{}
	}
	p.data = bytes.Clone(p.data)
	c.pages[p.id] = p
	c.size += len(p.data)
}
