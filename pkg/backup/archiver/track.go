package archiver

import (
	"bytes"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
)

// pieceSize is the size in bytes at which a segment ends early, to limit the memory. A backlog of this size moves to
// the disk.
const pieceSize = 16 << 20

// track records the changes after one base.
type track struct {
	line, folder string
	recorder     *archive.Recorder
	intact       *archive.Intact
	beforeBase   []string // segments that were written before the base was in the archive
	unchecked    bool     // the last segment has changes, and lacks the users
}

// newTrack returns a track for the changes after a Link. since is a time at which this was the last revision.
func (a *archiver) newTrack(line, folder string, at archive.Link, since time.Time) (*track, error) {
	r, err := archive.NewRecorder(a.Archive.Key, line, a.machine.Me)
	if err != nil {
		return nil, err
	}
	return &track{line: line, folder: folder, recorder: r, intact: &archive.Intact{}}, r.Begin(at, since)
}

func (t *track) path() string { return t.line + "/" + t.folder }

// end returns the last recorded revision.
func (t *track) end() archive.Link {
	_, to, _ := t.recorder.Ends()
	return to
}

func (t *track) add(records []archive.Record, now time.Time) error {
	_, err := t.recorder.Add(records, now)
	return err
}

// hasNothingNew reports whether the segment has no changes, until is already covered, and the last changes need no users.
func (t *track) hasNothingNew(until time.Time, users *archive.Users) bool {
	from, to, known := t.recorder.Ends()
	addsUsers := t.unchecked && users != nil
	return from == to && !addsUsers && !until.Truncate(time.Millisecond).After(known)
}

// setUsers records the users at the end of the segment. nil: they are unknown.
func (t *track) setUsers(users *archive.Users) {
	from, to, _ := t.recorder.Ends()
	t.unchecked = from != to && users == nil
	t.recorder.SetUsers(users)
}

// next begins a new segment, after the last one was stored as name.
func (t *track) next(name string) error {
	t.recorder.Stored(name)
	_, to, until := t.recorder.Ends()
	return t.recorder.Begin(to, until)
}

// backlog stores the changes from a watch until the snapshot that they follow has been examined. If they are
// too many for the memory, it writes them to a temporary file in dir, without encryption.
type backlog struct {
	dir      string
	after    int64
	since    time.Time
	recorder *archive.Recorder
	file     *scratch.File // nil: all changes are in the memory
	sizes    []int64       // of the segments in file, in bytes
}

// newBacklog returns a backlog for the changes after a revision.
func newBacklog(dir string, after int64, now time.Time) (*backlog, error) {
	recorder, err := archive.NewRecorder(archive.Key{}, "", "")
	if err != nil {
		return nil, err
	}
	return &backlog{dir: dir, after: after, since: now, recorder: recorder}, recorder.Begin(archive.Link{Revision: after}, now)
}

func (b *backlog) add(t transaction, now time.Time) error {
	if _, err := b.recorder.Add(t.records, now); err != nil {
		return err
	}
	if b.recorder.Size() < pieceSize {
		return nil
	}

	object, err := b.finish(now)
	if err != nil {
		return err
	}

	if durable.Spare(b.dir) < int64(len(object)) {
		return noRoom(b.dir)
	}
	if b.file == nil {
		if b.file, err = scratch.NewFile(filepath.Join(b.dir, backlogFile)); err != nil {
			return err
		}
	}

	b.sizes = append(b.sizes, int64(len(object)))
	_, err = b.file.OS().Write(object)
	return b.file.Explain(err)
}

func (b *backlog) finish(now time.Time) ([]byte, error) {
	_, object, err := b.recorder.Finish(now, func(int64) int64 { return 0 })
	if err != nil {
		return nil, err
	}
	_, to, until := b.recorder.Ends()
	return object, b.recorder.Begin(to, until)
}

func (b *backlog) discard() {
	if b.file != nil {
		b.file.Discard()
	}
}

// replay calls visit for all stored changes.
func (b *backlog) replay(now time.Time, visit func(archive.Revision) error) error {
	last, err := b.finish(now)
	if err != nil {
		return err
	}

	var offset int64
	for _, size := range b.sizes {
		object := make([]byte, size)
		if _, err := b.file.OS().ReadAt(object, offset); err != nil {
			return err
		}
		offset += size
		if err := (archive.Key{}).Replay(bytes.NewReader(object), visit); err != nil {
			return err
		}
	}
	return (archive.Key{}).Replay(bytes.NewReader(last), visit)
}
