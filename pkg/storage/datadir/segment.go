package datadir

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"slices"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"google.golang.org/protobuf/proto"
)

// maxRecord is the maximum size of a record, in bytes. It limits how much memory a damaged length can cause
// the reader to allocate for a huge or sparse file. The largest records of etcd are requests, with 1.5 MB
// unless --max-request-bytes is higher, and gRPC does not allow larger messages than maxRecord. A larger record counts
// as damaged.
const maxRecord = 512 << 20

// maxSegment is the maximum size of a segment, in bytes, to limit the time for reading it. etcd begins a new
// segment after the record that reaches 64 MB. A larger file counts as damaged.
const maxSegment = 1 << 30

// errCut is returned if the data of a segment ends within a frame.
var errCut = errors.New("the segment ends within a record")

// segmentName contains the parts of the file name of a segment.
type segmentName struct {
	file  string
	seq   uint64
	index uint64 // of its first entry, unless that has replaced earlier entries
}

// segments returns the segments of the log in order. It ignores directories and all other files, such as
// 0.tmp, or damaged segments that etcd has renamed to *.broken.
func segments(fsys fs.FS) ([]segmentName, error) {
	entries, err := fs.ReadDir(fsys, ".")
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		return nil, pathErr.Err // omit the path, which is only a dot
	}
	if err != nil {
		return nil, err
	}

	var found []segmentName
	for _, e := range entries {
		if name, ok := parseSegmentName(e.Name()); ok && !e.IsDir() {
			found = append(found, name)
		}
	}

	slices.SortFunc(found, func(a, b segmentName) int {
		return cmp.Or(cmp.Compare(a.seq, b.seq), cmp.Compare(a.file, b.file))
	})
	return found, nil
}

func parseSegmentName(file string) (name segmentName, ok bool) {
	name.file = file
	if _, err := fmt.Sscanf(file, "%016x-%016x.wal", &name.seq, &name.index); err != nil {
		return segmentName{}, false
	}
	return name, file == WALName(name.seq, name.index) // Sscanf also accepts other spellings than WALName returns
}

// segment reads the frames of a segment.
type segment struct {
	name string
	file fs.File
	r    *bufio.Reader
	size int64  // of the file, in bytes
	off  int64  // offset of the next frame
	buf  []byte // content of the current frame; reused
}

func openSegment(fsys fs.FS, name string) (*segment, error) {
	// Check the type before opening the file, because opening a FIFO would block.
	info, err := fs.Stat(fsys, name)
	if err != nil {
		return nil, err
	}
	switch {
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%w: segment %s is not a regular file", ErrNotDataDir, name)
	case info.Size() > maxSegment:
		return nil, fmt.Errorf("%w: segment %s has %d bytes, which no etcd writes", ErrCorrupt, name, info.Size())
	}

	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	return &segment{name: name, file: f, r: bufio.NewReaderSize(f, 1<<16), size: info.Size()}, nil
}

// reopen opens the segment a second time, at the same offset.
func (s *segment) reopen(fsys fs.FS) (*segment, error) {
	second, err := openSegment(fsys, s.name)
	if err != nil {
		return nil, err
	}
	file, ok := second.file.(io.ReaderAt)
	if !ok {
		return nil, errors.Join(errors.ErrUnsupported, second.file.Close())
	}
	second.off = s.off
	second.r.Reset(io.NewSectionReader(file, s.off, second.size-s.off))
	return second, nil
}

// short reports whether a segment is smaller than the segments that etcd creates. It returns false for the
// first segment, which a restore may have written.
func (s *segment) short(name segmentName) bool { return name.seq > 0 && s.size < wal.SegmentSizeBytes }

// frame reads the frame at the current offset. The record is valid until the next call. body is the record
// with its padding. frame returns io.EOF at the end of the segment, and errCut if the data ends within the
// frame. It does not change the offset: call skip afterwards.
func (s *segment) frame() (record, body []byte, err error) {
	remaining := s.size - s.off
	if remaining == 0 {
		return nil, nil, io.EOF
	}
	if remaining < frameHeader {
		return nil, nil, errCut
	}

	var header [frameHeader]byte
	if err := s.fill(header[:]); err != nil {
		return nil, nil, err
	}
	field := binary.LittleEndian.Uint64(header[:])
	if field == 0 {
		return nil, nil, io.EOF
	}

	length, padding := splitLength(field)
	switch { // a length is in a single sector, so that a crash cannot leave a part of it
	case padding != -length&7, length > maxRecord:
		return nil, nil, fmt.Errorf("%w: %s: %016x is not the length of a record", ErrCorrupt, s.pos(), field)
	case length+padding > remaining-frameHeader:
		return nil, nil, errCut
	}

	s.buf = slices.Grow(s.buf[:0], int(length+padding))[:length+padding]
	if err := s.fill(s.buf); err != nil {
		return nil, nil, err
	}
	return s.buf[:length], s.buf, nil
}

// fill reads len(b) bytes. If the file has become shorter since it was opened, fill returns errCut, as if the
// file had always been that short.
func (s *segment) fill(b []byte) error {
	_, err := io.ReadFull(s.r, b)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errCut
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", s.pos(), err)
	}
	return nil
}

// skip moves the offset to the end of the frame with this body.
func (s *segment) skip(body []byte) { s.off += frameHeader + int64(len(body)) }

// zeroToEnd reports whether all remaining bytes are zero.
func (s *segment) zeroToEnd() (bool, error) {
	for {
		chunk, err := s.r.Peek(s.r.Size())
		if !allZero(chunk) {
			return false, nil
		}

		if errors.Is(err, io.EOF) {
			return true, nil
		}
		if err != nil {
			return false, fmt.Errorf("read %s: %w", s.name, err)
		}
		if _, err := s.r.Discard(len(chunk)); err != nil {
			return false, fmt.Errorf("read %s: %w", s.name, err)
		}
	}
}

// neverWritten reports whether the body of the current frame has a sector that only contains zeros. A write
// that was interrupted by a crash looks like this, because disks write complete sectors, in any order, and
// the file contained zeros before.
func (s *segment) neverWritten(body []byte) bool {
	const sector = 512
	off := s.off + frameHeader
	for len(body) > 0 {
		n := min(sector-int(off%sector), len(body))
		if allZero(body[:n]) {
			return true
		}
		body = body[n:]
		off += int64(n)
	}
	return false
}

// allZero reports whether b only contains zeros. It is fast, because it compares b with itself, shifted by
// one byte.
func allZero(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	return b[0] == 0 && bytes.Equal(b[:len(b)-1], b[1:])
}

func (s *segment) pos() Position { return Position{s.name, s.off} }

// hasLaterWrites reports whether the current frame, which cannot be read, is followed by writes that etcd only
// began when the frame was on disk. Then the frame was not interrupted by a crash, but damaged later.
//
// etcd syncs the log after each group of entries and the state that follows them. So if there are entries, a
// state and then entries again, the first entries were on disk, and so was everything before them.
//
// The checksums cannot be verified across the damaged frame, but from each record after it to the next one.
func (s *segment) hasLaterWrites() (bool, error) {
	file, ok := s.file.(io.ReaderAt)
	if !ok {
		return false, nil
	}

	rest := &counted{SectionReader: io.NewSectionReader(file, s.off, s.size-s.off), left: maxSearch}
	for at := int64(frameHeader); at < rest.Size(); {
		next, err := nonzero(rest, at)
		if err != nil {
			return false, err
		}
		if next < 0 {
			return false, nil
		}

		end, later := chainedWrites(rest, next)
		if rest.err != nil {
			return false, rest.err
		}
		if later || rest.left < 0 {
			return true, nil
		}
		at = max(end, next+frameHeader)
	}
	return false, nil
}

// maxSearch limits the search for a record after a hole, in bytes. If more bytes look like the beginnings of
// records, the hole was not caused by a crash.
const maxSearch = 512 << 20

// counted counts the bytes that are read. Each call counts as at least 64 bytes.
type counted struct {
	*io.SectionReader
	left int64 // bytes that may still be read; negative: too many were read
	err  error // error of a failed read
}

// ReadAt implements io.ReaderAt.
func (c *counted) ReadAt(b []byte, off int64) (int, error) {
	c.left -= max(int64(len(b)), 64)
	n, err := c.SectionReader.ReadAt(b, off)
	if err != nil && err != io.EOF {
		c.err = err
	}
	return n, err
}

// nonzero returns the offset of the first 8 bytes that are not all zero, searching from at, or -1 if there
// are none.
func nonzero(r *counted, at int64) (int64, error) {
	var buf [4096]byte
	block := buf[:frameHeader] // read only 8 bytes at first, because they are usually not zero
	for at+frameHeader <= r.Size() {
		n, err := r.ReadAt(block, at)
		if err != nil && err != io.EOF {
			return -1, err
		}

		for from := 0; from+frameHeader <= n; from += frameHeader {
			if !allZero(block[from : from+frameHeader]) {
				return at + int64(from), nil
			}
		}
		at += int64(n / frameHeader * frameHeader)
		block = buf[:]
	}
	return -1, nil
}

// chainedWrites reads records from an offset on, as long as each continues the checksum of the previous one.
// It returns the offset after them, and whether there are entries, a state and then entries again.
func chainedWrites(r *counted, at int64) (end int64, later bool) {
	var before *walpb.Record
	var sawEntry, stateAfterEntry bool
	for {
		rec, next := recordAt(r, at)
		if rec == nil {
			return at, false
		}
		if before != nil && rec.GetCrc() != crc32.Update(before.GetCrc(), castagnoli(), rec.Data) {
			return at, false
		}

		switch {
		case rec.GetType() == recordEntry && stateAfterEntry:
			return next, true
		case rec.GetType() == recordEntry:
			sawEntry = true
		case rec.GetType() == recordState:
			stateAfterEntry = sawEntry
		}

		before = rec
		at = next
	}
}

// recordAt returns the record of the frame at an offset, and the offset of the next frame. It returns nil if
// there is no valid record.
func recordAt(r *counted, at int64) (rec *walpb.Record, next int64) {
	var header [frameHeader]byte
	if _, err := r.ReadAt(header[:], at); err != nil {
		return nil, 0
	}

	length, padding := splitLength(binary.LittleEndian.Uint64(header[:]))
	if length == 0 || padding != -length&7 || length > maxRecord || at+frameHeader+length+padding > r.Size() {
		return nil, 0
	}

	b := make([]byte, length)
	if _, err := r.ReadAt(b, at+frameHeader); err != nil {
		return nil, 0
	}

	rec = &walpb.Record{}
	if err := proto.Unmarshal(b, rec); err != nil || rec.Crc == nil || rec.GetType() < recordMetadata || rec.GetType() > recordSnapshot {
		return nil, 0
	}
	return rec, at + frameHeader + length + padding
}
