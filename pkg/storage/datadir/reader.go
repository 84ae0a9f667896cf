package datadir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Record is one record of the log. Exactly one of its pointers is set.
type Record struct {
	Pos Position

	Metadata *Metadata         // member and cluster of the log; repeated in every segment
	Entry    *raftpb.Entry     // makes all previous entries with the same or a higher index invalid
	State    *raftpb.HardState // replaces the previous state
	Snapshot *walpb.Snapshot   // only valid if the last State in the log has committed its index
}

// mistaken reports whether an entry was decoded as a state, or a state as an entry. Their types differ in one
// bit. The first field is the type of an entry, where 0 is a normal one, and the term of a state, which is
// never 0. Only an entry has a fourth field, and every change of the configuration uses it.
func (r Record) mistaken() bool {
	if r.State != nil {
		return r.State.GetTerm() == 0 || len(r.State.ProtoReflect().GetUnknown()) > 0
	}
	return r.Entry.GetType() != raftpb.EntryNormal && len(r.Entry.GetData()) == 0
}

// Reader reads all records of a log, from the oldest to the newest. It keeps one record in memory, and one
// file open.
//
// It verifies every checksum, and that all segments belong together. If a member crashed during its last
// write, the end of the last segment is incomplete. This is not an error: the log ends before that write, and
// Torn returns its position. If later writes follow the same damage, Next returns ErrCorrupt.
type Reader struct {
	dir  string
	fsys fs.FS

	current  *segment
	pos      Position      // of the current record
	opened   *segmentName  // the segment that was opened last; nil: none
	rest     []segmentName // segments that are not open yet
	crc      uint32        // checksum of all records so far; 0: no records, or unknown after Resume
	metadata *Metadata
	torn     *Position // see Torn
	short    bool      // see Short
	err      error     // returned by every further call of Next
}

// NewReader opens the log in walDir. It takes no lock: use Open to detect a running etcd.
func NewReader(walDir string) (*Reader, error) {
	r, err := newReader(os.DirFS(walDir))
	if err != nil {
		return nil, fmt.Errorf("read WAL %s: %w", walDir, err)
	}
	r.dir = walDir
	return r, nil
}

func newReader(fsys fs.FS) (*Reader, error) {
	found, err := segments(fsys)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, hint.New(fmt.Errorf("%w: it has no WAL segment", ErrNotDataDir),
			"if etcd ran with --wal-dir, the WAL is in that directory")
	}
	return &Reader{fsys: fsys, rest: found}, nil
}

// SeekEntry skips the segments that end before the entry at index. It must be called before the first Next.
func (r *Reader) SeekEntry(index uint64) {
	// If entries are overwritten, the index can decrease from one segment to the next. So use the last
	// segment that begins at or before index.
	for i := len(r.rest) - 1; i > 0; i-- {
		if r.rest[i].index <= index {
			r.rest = r.rest[i:]
			return
		}
	}
}

// Next returns the next record, or io.EOF after the last one. The record remains valid after further calls.
// After an error, Next always returns the same error.
func (r *Reader) Next() (Record, error) {
	if r.err != nil {
		return Record{}, r.err
	}
	rec, err := r.next()
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("read WAL %s: %w", r.dir, err)
	}
	r.err = err
	return rec, err
}

// Resume continues with the next segment after Next has returned ErrCorrupt, and skips the rest of the damaged
// segment. It returns false if there is no next segment.
func (r *Reader) Resume() bool {
	if errors.Is(r.err, errNotChained) { // the previous segment is damaged, not this one
		r.rest = append([]segmentName{*r.opened}, r.rest...)
	}
	if len(r.rest) == 0 {
		return false
	}
	_ = r.closeSegment() // ignore the error, because the file was only read
	r.err = nil
	r.crc = 0
	r.opened = nil
	return true
}

// Torn returns the position of an incomplete write at the end of the log, or false if there is none. It must
// be called after Next has returned io.EOF.
func (r *Reader) Torn() (Position, bool) {
	if r.torn == nil {
		return Position{}, false
	}
	return *r.torn, true
}

// Short reports whether the last segment is smaller than the segments that etcd creates. It must be called
// after Next has returned io.EOF. Whenever etcd starts, it cuts off everything after the last record, and
// extends the segment to its full size again. This fails if the disk is full. An interrupted copy looks the
// same.
func (r *Reader) Short() bool { return r.short }

// Close closes the open file. Further calls of Next return an error.
func (r *Reader) Close() error {
	if r.err == nil {
		r.err = fs.ErrClosed
	}
	return r.closeSegment()
}

// fork returns a second reader that continues after the record that Next has just returned.
func (r *Reader) fork() (*Reader, error) {
	s, err := r.current.reopen(r.fsys)
	if err != nil {
		return nil, fmt.Errorf("read WAL %s: %w", r.dir, err)
	}
	second := *r
	second.current = s
	return &second, nil
}

func (r *Reader) closeSegment() error {
	if r.current == nil {
		return nil
	}
	f := r.current.file
	r.current = nil
	return f.Close()
}

func (r *Reader) next() (Record, error) {
	head := false // the previous record began a segment
	for {
		if r.current == nil {
			if err := r.openNext(); err != nil {
				return Record{}, err
			}
		}

		r.pos = r.current.pos()
		raw, err := r.read()
		switch {
		case errors.Is(err, io.EOF):
			if err := r.closeSegment(); err != nil {
				return Record{}, err
			}
			continue
		case err != nil:
			return Record{}, err
		}

		if raw.GetType() == recordCRC {
			head = true
			continue
		}

		rec, err := r.decode(r.pos, raw)
		if err != nil {
			return rec, err
		}
		lacksMetadata := head && rec.Metadata == nil
		if lacksMetadata || rec.mistaken() {
			return Record{}, fmt.Errorf("%w: %s: %w", ErrCorrupt, r.pos, errWrongType)
		}
		return rec, nil
	}
}

// openNext opens the next segment, or returns io.EOF if there is none.
func (r *Reader) openNext() error {
	if len(r.rest) == 0 {
		return io.EOF
	}

	name := r.rest[0]
	before := r.opened
	r.pos = Position{File: name.file}
	if before != nil && name.seq != before.seq+1 {
		return fmt.Errorf("%w: segment %s does not follow %s: files are missing or duplicated", ErrCorrupt, name.file, before.file)
	}

	s, err := openSegment(r.fsys, name.file)
	if err != nil {
		return err
	}

	r.current = s
	r.opened = &name
	r.rest = r.rest[1:]
	r.short = s.short(name)
	if _, err := fs.Stat(r.fsys, name.file+".broken"); err == nil {
		r.short = false // etcd has repaired the segment, and stored a copy of the damaged file
	}
	return nil
}

// read returns the next intact record of the current segment, or io.EOF at the end of the segment or at an
// incomplete write.
func (r *Reader) read() (*walpb.Record, error) {
	s := r.current
	record, body, err := s.frame()
	if errors.Is(err, errCut) {
		return nil, r.tornOr(true, err)
	}
	if errors.Is(err, io.EOF) {
		return nil, r.checkEnd()
	}
	if err != nil {
		return nil, err
	}

	raw := &walpb.Record{}
	if err := proto.Unmarshal(record, raw); err != nil {
		return nil, r.tornOr(s.neverWritten(body), err)
	}

	crc, err := r.chain(raw)
	if err != nil {
		return nil, r.tornOr(s.neverWritten(body), err)
	}

	r.crc = crc
	s.skip(body)
	return raw, nil
}

// tornOr returns the error for a record that cannot be read. unfinished means that the record looks like an
// incomplete write. If it is also in the last segment, and no later writes follow, the log ends before it, and
// tornOr returns io.EOF. Otherwise it returns ErrCorrupt with the cause.
func (r *Reader) tornOr(unfinished bool, cause error) error {
	pos := r.current.pos()
	if unfinished && len(r.rest) == 0 && r.current.off > 0 {
		later, err := r.current.hasLaterWrites()
		if err != nil {
			return fmt.Errorf("read %s: %w", pos, err)
		}
		if !later {
			r.torn = &pos
			return io.EOF
		}
	}
	return fmt.Errorf("%w: %s: %w", ErrCorrupt, pos, cause)
}

// checkEnd checks the end of a segment, where a record has the length zero. In the last segment, all later bytes
// must be zero, too. Other bytes are the rest of a write whose beginning was lost. For earlier segments, the
// checksum at the beginning of the next segment detects this.
func (r *Reader) checkEnd() error {
	if len(r.rest) > 0 {
		return io.EOF
	}
	if r.current.off == 0 {
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, r.current.pos(), errEmpty)
	}

	zero, err := r.current.zeroToEnd()
	if err != nil {
		return err
	}
	if zero {
		return io.EOF
	}
	return r.tornOr(true, errHole)
}

// errEmpty is the cause if a segment contains no records. etcd gives a segment its name only after its first
// records are on disk.
var errEmpty = errors.New("the segment is empty, but etcd never creates an empty one")

// errHole is the cause if the log has zeros between its records.
var errHole = errors.New("there are zeros, but the WAL continues after them")

// errNotChained is returned for a segment whose first checksum does not match the previous records. Some of them are
// missing or damaged.
var errNotChained = errors.New("the segment does not continue the previous one")

// errWrongType is the cause if etcd writes no record of this type at this place, or with this content.
var errWrongType = errors.New("the record has an unexpected type")

// chain returns the checksum of all records up to raw. It returns an error if this is not the checksum in raw.
func (r *Reader) chain(raw *walpb.Record) (uint32, error) {
	// No checksum includes the type, so damage can give a record any type.
	if first := r.current.off == 0; first != (raw.GetType() == recordCRC) {
		return 0, errWrongType
	}

	if raw.GetType() == recordCRC {
		// The first segment may follow one that etcd has deleted. Then r.crc is 0.
		if r.crc != 0 && raw.GetCrc() != r.crc {
			return 0, fmt.Errorf("%w: it has checksum %08x, not %08x", errNotChained, raw.GetCrc(), r.crc)
		}
		return raw.GetCrc(), nil
	}

	crc := crc32.Update(r.crc, castagnoli(), raw.Data)
	if raw.GetCrc() != crc {
		return 0, fmt.Errorf("checksum is %08x, not %08x", crc, raw.GetCrc())
	}
	return crc, nil
}

// decode decodes a record with a correct checksum.
func (r *Reader) decode(pos Position, raw *walpb.Record) (Record, error) {
	rec := Record{Pos: pos}
	var err error
	switch raw.GetType() {
	case recordMetadata:
		rec.Metadata, err = r.decodeMetadata(raw.Data)
	case recordEntry:
		rec.Entry = &raftpb.Entry{}
		err = proto.Unmarshal(raw.Data, rec.Entry)
	case recordState:
		rec.State = &raftpb.HardState{}
		err = proto.Unmarshal(raw.Data, rec.State)
	case recordSnapshot:
		rec.Snapshot = &walpb.Snapshot{}
		err = proto.Unmarshal(raw.Data, rec.Snapshot)
	default:
		err = fmt.Errorf("record of unknown type %d", raw.GetType())
	}

	if err != nil {
		return Record{}, fmt.Errorf("%w: %s: %w", ErrCorrupt, pos, err)
	}
	return rec, nil
}

func (r *Reader) decodeMetadata(data []byte) (*Metadata, error) {
	var stored etcdserverpb.Metadata
	if err := proto.Unmarshal(data, &stored); err != nil {
		return nil, err
	}
	m := Metadata{MemberID: stored.GetNodeID(), ClusterID: stored.GetClusterID()}
	if r.metadata != nil && *r.metadata != m {
		return nil, fmt.Errorf("the WAL belongs to member %x in cluster %x, but continues as the WAL of member %x in cluster %x",
			r.metadata.MemberID, r.metadata.ClusterID, m.MemberID, m.ClusterID)
	}
	r.metadata = &m
	return &m, nil
}
