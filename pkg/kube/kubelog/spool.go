package kubelog

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// version is the value of a key from a revision on.
type version struct {
	key      string
	value    []byte
	revision int64
	time     time.Time
	first    bool // the key did not exist before
	deleted  bool
}

// spool stores versions on the local disk. Its file is already deleted while it is open, so that nothing is
// left behind.
type spool struct {
	file *os.File
	out  *bufio.Writer
	size int64
}

func newSpool() (*spool, error) {
	f, err := durable.Nameless("etcd-log-*")
	if err != nil {
		return nil, hint.New(fmt.Errorf("create a temporary file for changes: %w", err), "set TMPDIR to a writable directory")
	}
	return &spool{file: f, out: bufio.NewWriterSize(durable.TemporaryWriter(f), 1<<20)}, nil
}

func (s *spool) close() { s.file.Close() }

// headSize is the size of the header before each version, in bytes: revision, time, marks, and two lengths.
const headSize = 8 + 8 + 8 + 8 + 8

const (
	markFirst   = 1
	markDeleted = 2
)

// add appends a version and returns its position.
func (s *spool) add(v version) (at int64, err error) {
	var marks uint64
	if v.first {
		marks |= markFirst
	}
	if v.deleted {
		marks |= markDeleted
	}

	head := make([]byte, 0, headSize)
	for _, n := range []uint64{uint64(v.revision), uint64(v.time.UnixMilli()), marks, uint64(len(v.key)), uint64(len(v.value))} {
		head = binary.BigEndian.AppendUint64(head, n)
	}

	at = s.size
	s.size += int64(headSize + len(v.key) + len(v.value))
	for _, b := range [][]byte{head, []byte(v.key), v.value} {
		if _, err := s.out.Write(b); err != nil {
			return 0, hint.New(fmt.Errorf("store changes in %s: %w", os.TempDir(), err), "set TMPDIR to a directory with more free space, or request less: a RESOURCE, -n, or a shorter time")
		}
	}
	return at, nil
}

// read returns the version at a position. All versions must have been flushed before.
func (s *spool) read(at int64) (version, error) {
	v, _, err := readVersion(bufio.NewReaderSize(io.NewSectionReader(s.file, at, s.size-at), 8<<10))
	return v, err
}

// each calls visit for all versions between two positions.
func (s *spool) each(from, to int64, visit func(at int64, v version) error) error {
	in := bufio.NewReaderSize(io.NewSectionReader(s.file, from, to-from), 1<<20)
	for from < to {
		v, size, err := readVersion(in)
		if err != nil {
			return err
		}
		if err := visit(from, v); err != nil {
			return err
		}
		from += size
	}
	return nil
}

func readVersion(in io.Reader) (v version, size int64, err error) {
	var head [headSize]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return v, 0, err
	}
	number := func(i int) uint64 { return binary.BigEndian.Uint64(head[8*i:]) }
	rest := make([]byte, number(3)+number(4))
	if _, err := io.ReadFull(in, rest); err != nil {
		return v, 0, err
	}
	return version{
		key: string(rest[:number(3)]), value: rest[number(3):], revision: int64(number(0)), time: time.UnixMilli(int64(number(1))),
		first: number(2)&markFirst != 0, deleted: number(2)&markDeleted != 0,
	}, headSize + int64(len(rest)), nil
}
