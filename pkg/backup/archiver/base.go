package archiver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/archiver/internal/statemachine"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// saving is a new snapshot on the local disk.
type saving struct {
	file   *scratch.File
	after  int64     // it must include this revision
	watch  member    // the member whose watch must deliver the same keys as the snapshot contains; nil: this is already known
	member string    // ID of the member that sent it, in hexadecimal
	at     time.Time // it contains no later changes

	mu        sync.Mutex // held while the file is opened or discarded
	discarded bool
}

// open opens the snapshot. It fails after discard, because the path of the file may then lead to another one.
func (s *saving) open(ctx context.Context) (*snapshot.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.discarded {
		return nil, os.ErrClosed
	}
	return snapshot.OpenContext(ctx, s.file.Part())
}

func (s *saving) discard() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.discarded = true
	s.file.Discard()
}

// sending is a snapshot that is being packed and uploaded.
type sending struct {
	plain  *saving
	packed *scratch.File // compressed and encrypted
}

// discard removes both files. It does nothing if s is nil.
func (s *sending) discard() {
	if s != nil {
		s.plain.discard()
		s.packed.Discard()
	}
}

// takeBase starts to save a snapshot that includes the revision after. Meanwhile, the backlog stores the
// changes from the watch.
func (a *archiver) takeBase(after int64) statemachine.Event {
	a.discard()
	if _, err := os.Stat(a.Spool); err != nil {
		return recordingFailed(err)
	}

	if !a.machine.Once {
		var err error
		if a.backlog, err = newBacklog(a.Spool, after, a.clock.now()); err != nil {
			return statemachine.Failed{Err: err}
		}
		if len(a.tracks()) == 0 {
			a.Listener.Follow(a.member.endpoint(), nil)
		}
	}

	file, err := scratch.NewFile(filepath.Join(a.Spool, baseFile))
	if err != nil {
		return savingFailed(err)
	}

	s := &saving{file: file, after: after}
	a.taking = s
	member := a.member
	if !a.machine.Once && len(a.tracks()) == 0 {
		s.watch = member
	}

	a.start(a.connection, func(ctx context.Context) statemachine.Event {
		var err error
		s.member, err = member.save(ctx, after, a.Spool, s.file)
		s.at = a.clock.now()
		var saved statemachine.Saved
		if err == nil {
			saved.Cluster, saved.Ahead, err = member.log(ctx)
		}
		if err != nil {
			return savingFailed(err)
		}
		return saved
	})
	return nil
}

// savingFailed returns the event for a snapshot that could not be saved.
func savingFailed(err error) statemachine.Event {
	if errors.Is(err, errRoom) || durable.DiskFull(err) {
		return statemachine.NoSpace{Err: err}
	}
	return statemachine.Failed{Err: err}
}

// discard removes a snapshot that will not be archived, and the backlog.
func (a *archiver) discard() {
	if a.taking != nil {
		a.taking.discard()
		a.taking = nil
	}
	a.discardBacklog()
}

func (a *archiver) discardBacklog() {
	if a.backlog != nil {
		a.backlog.discard()
		a.backlog = nil
	}
}

// examine reads the snapshot: its revision, its hash, and whether its records fit the known Links of a
// timeline. If they do not fit, or there is no timeline, the snapshot begins a new one.
func (a *archiver) examine(ctx context.Context, s *saving, as statemachine.Examine) statemachine.Event {
	file, err := s.open(ctx)
	if err != nil {
		return statemachine.Failed{Err: err}
	}
	defer file.Close()

	hash, err := file.HashKV(ctx, 0, nil)
	if err == nil && hash.Revision < s.after {
		err = fmt.Errorf("a snapshot ends at revision %d, but the cluster has already reached %d", hash.Revision, s.after)
	}
	if err != nil {
		return statemachine.Failed{Err: err}
	}

	facts, err := file.Facts()
	from, _ := strconv.ParseUint(s.member, 16, 64)
	if state := (soundness.State{Alarms: facts.Alarms, Member: from}); state.Corrupt() { // since the member was chosen
		err = errCorrupt("the snapshot of member " + s.member)
	}
	if err == nil && s.watch != nil {
		err = checkServed(ctx, s.watch, file)
	}
	if errors.Is(err, etcdclient.ErrNotServed) {
		return statemachine.KeysDiffer{Err: err}
	}
	if err != nil {
		return statemachine.Failed{Err: err}
	}

	auth, err := authOf(file, facts)
	if err != nil {
		return statemachine.Failed{Err: err}
	}

	taken := statemachine.Examined{Base: archive.Base{
		Line: as.Line, Follows: as.Folder, Taken: s.at, Member: s.member, Users: facts.Auth.Revision, Auth: auth,
		HashKV: hash.Hash, Compacted: max(hash.CompactRevision, 1), // an empty etcd has revision 1
	}}
	if as.Line != "" {
		taken.Fits = a.Archive.Key.Trace(ctx, file, &taken.Base, as.Trail)
	}
	if errors.Is(taken.Fits, archive.ErrUnlinked) {
		taken.Fits = a.traceFromEnd(ctx, file, &taken.Base, as, hash)
	}

	err = taken.Fits
	if as.Line == "" || errors.Is(err, archive.ErrUnlinked) || errors.Is(err, archive.ErrForged) {
		taken.Base.Line = archive.NewLine(s.at)
		taken.Base.Follows = ""
		err = a.Archive.Key.Trace(ctx, file, &taken.Base, nil)
	}

	if err == nil {
		var remains archive.Remains
		remains, err = a.Archive.Key.Remains(ctx, file, 0, taken.Base.At.Revision)
		taken.Base.Remains = &remains
	}
	if err = errors.Join(err, ctx.Err()); err != nil {
		return statemachine.Failed{Err: err}
	}
	return taken
}

// traceFromEnd traces a snapshot from the end of a timeline, if the cluster has compacted the revisions that
// lead to this end, but no later ones. It returns an error unless the snapshot contains the records that
// remain of the timeline.
func (a *archiver) traceFromEnd(ctx context.Context, file *snapshot.File, b *archive.Base, as statemachine.Examine, now keyspace.Hash) error {
	end := as.Trail[len(as.Trail)-1]
	switch {
	case end.Revision < b.Compacted:
		return archive.ErrUnlinked
	case as.Remains != nil:
		remains, err := a.Archive.Key.Remains(ctx, file, as.Remains.After, end.Revision)
		if err != nil {
			return err
		}
		if remains != *as.Remains {
			return fmt.Errorf("%w: other records remain of the revisions up to %d", archive.ErrForged, end.Revision)
		}
	case !a.hasSameRecords(ctx, file, as, now):
		return archive.ErrUnlinked
	}
	return a.Archive.Key.TraceFrom(ctx, file, b, end)
}

// hasSameRecords compares a snapshot with a timeline of an older program, which did not store Remains. It
// reports whether the timeline has only a base without any history, and the snapshot has the same records up
// to there.
func (a *archiver) hasSameRecords(ctx context.Context, file *snapshot.File, as statemachine.Examine, now keyspace.Hash) bool {
	first, err := a.Archive.ReadBase(ctx, &archive.Folder{Line: as.Line, Name: as.Folder})
	if err != nil {
		return false
	}

	endsAtBase := first.At == as.Trail[len(as.Trail)-1]
	withoutHistory := first.At.Revision == first.Compacted
	sameCompaction := first.Compacted == max(now.CompactRevision, 1)
	if !endsAtBase || !withoutHistory || !sameCompaction {
		return false
	}

	then, err := file.HashKV(ctx, first.At.Revision, nil)
	return err == nil && then.Hash == first.HashKV
}

// join makes the recorded changes follow the snapshot, and starts to upload it.
func (a *archiver) join(b archive.Base) statemachine.Event {
	if a.backlog != nil {
		if err := a.follow(&b); err != nil {
			return statemachine.RecordingFailed{Err: err}
		}
	}

	b.Name = archive.NewBase(b.At.Revision, b.Taken)
	packed, err := scratch.NewFile(filepath.Join(a.Spool, baseFile+".packed"))
	if err != nil {
		return statemachine.RecordingFailed{Err: err}
	}

	s := &sending{a.taking, packed}
	a.taking = nil
	a.sending = s
	at := b.At
	if a.next != nil {
		a.next.folder = b.Name
		at = a.next.end()
	}

	a.start(a.upload, func(ctx context.Context) statemachine.Event { return a.store(ctx, b, s) })
	return statemachine.Joined{Base: b, At: at}
}

// errFork is returned if two members have different histories.
var errFork = errors.New("a snapshot of another member has a different history than the changes")

// follow begins a track after the snapshot, with all changes from the backlog. It sets the snapshot's time to
// when its last revision was received, because the snapshot contains no later changes.
func (a *archiver) follow(b *archive.Base) (err error) {
	b.Taken = a.backlog.since
	begin := func() (err error) {
		if a.next != nil {
			return nil
		}
		if a.next, err = a.newTrack(b.Line, "", b.At, b.Until); err != nil {
			return err
		}
		a.next.recorder.Resume(b.Taken)
		return nil
	}

	defer a.discardBacklog()
	err = a.backlog.replay(a.clock.now(), func(rev archive.Revision) error {
		if rev.At.Revision <= b.At.Revision {
			b.Taken = rev.Time
			return nil
		}
		if err := begin(); err != nil {
			return err
		}
		return a.next.add(rev.Records, rev.Time)
	})
	if err := errors.Join(err, begin()); err != nil {
		return err
	}

	if a.live != nil && a.live.end() != a.next.end() {
		return errFork
	}
	return nil
}

// store compresses, encrypts and uploads a snapshot.
func (a *archiver) store(ctx context.Context, b archive.Base, s *sending) statemachine.Event {
	var err error
	if b.Snapshot, err = a.pack(ctx, s); err != nil {
		s.discard()
		return statemachine.RecordingFailed{Err: err}
	}
	s.plain.discard()
	return a.put(ctx, b, s.packed)
}

// put uploads a packed snapshot. If the store fails, the upload is tried again.
func (a *archiver) put(ctx context.Context, b archive.Base, packed *scratch.File) statemachine.Event {
	err := a.Archive.PutBase(ctx, b, packed.OS())
	if err != nil && ctx.Err() == nil && !errors.Is(err, archive.ErrOvertaken) && !a.machine.Once {
		return retry{err, func(ctx context.Context) statemachine.Event { return a.put(ctx, b, packed) }}
	}
	packed.Discard()
	if a.machine.Once && errors.Is(err, archive.ErrOvertaken) {
		a.removeUpload(ctx, b)
	}
	if err != nil {
		return statemachine.RecordingFailed{Err: err}
	}
	return statemachine.Stored{Base: b}
}

// removeUpload deletes the snapshot of a timeline that never began, if the archive is a directory. In a versioned
// bucket, the deletion would look like an attack. Errors are ignored, because prune also deletes such snapshots.
func (a *archiver) removeUpload(ctx context.Context, b archive.Base) {
	store := a.Archive.Bucket
	if dir, err := bucket.Directory(store.URL()); err != nil || dir == "" {
		return
	}
	for object, err := range store.List(ctx, b.Line+"/"+b.Name+"/", "") {
		if err != nil {
			return
		}
		_ = store.Delete(ctx, object.Name)
	}
}

// pack writes the compressed and encrypted form of a snapshot.
func (a *archiver) pack(ctx context.Context, s *sending) (archive.Digest, error) {
	db := io.NewSectionReader(s.plain.file.OS(), 0, math.MaxInt64)
	limited := &reserveWriter{Writer: io.Discard, dir: a.Spool}
	digest, err := a.Archive.Key.Pack(task.Reader(ctx, io.TeeReader(db, limited)), s.packed.OS())
	return digest, s.packed.Explain(err)
}

// useBase replaces the current base with a new one that is in the archive.
func (a *archiver) useBase(b archive.Base) {
	if !b.Proven {
		a.Listener.Line(b.Line, b.Continues)
	}
	a.Listener.Base(b)
	a.live = a.next
	a.next = nil
	a.ownSegments = nil
	if a.live != nil {
		a.ownSegments = append([]string{""}, a.live.beforeBase...) // "": the next inspection checks all segments of this base
		a.spool.setComplete(a.live.path())
	}
}
