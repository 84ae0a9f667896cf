package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/archiver/internal/statemachine"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
)

// archiver carries out the actions of its machine, and reports their results to it.
type archiver struct {
	Config
	machine statemachine.Machine
	clock   *clock
	source  source
	spool   *spool
	member  member // the connected member
	reached moment // newest revision when it was connected
	leases  *leases
	checked usersCheck

	connection *scope // requests to the member, and the watch
	upload     *scope // upload of a snapshot
	events     chan event
	feed       feed
	start      func(*scope, func(context.Context) statemachine.Event)
	background func(work func()) // runs work in the background; its end is not awaited
	sleep      func(context.Context, time.Duration) (elapsed bool)

	chainer     *archive.Chainer
	at          archive.Link // last revision that the watch has delivered
	live        *track       // changes after the current base; nil: there is none yet
	next        *track       // changes after the base that is being uploaded; nil: there is none
	backlog     *backlog     // changes that may follow the snapshot that is being taken; nil: there is none
	taking      *saving
	sending     *sending     // the last snapshot that was passed to an upload; nil: there is none
	ownSegments []string     // segments since the last inspection; the first one was already inspected
	skipGaps    atomic.Int64 // number of inspections until the next search for gaps
	skipLinks   atomic.Int64 // number of inspections until the next search for missing links between timelines
	result      chan error
}

// moment is a time at which a revision was the newest.
type moment struct {
	revision int64
	at       time.Time
}

// usersCheck contains the users that the cluster had after a revision.
type usersCheck struct {
	users    *archive.Users // nil: unknown
	revision int64
}

// after returns the users if they were read after a revision, and otherwise nil.
func (c usersCheck) after(revision int64) *archive.Users {
	if revision > c.revision {
		return nil
	}
	return c.users
}

// answered is the event for the result of Ask.
type answered struct {
	is      statemachine.Answered
	users   *archive.Users // read after the revision; nil: unknown
	accused []string       // IDs of the members with the alarm CORRUPT
}

// scope is a group of work that ends together. Results that arrive after its end are ignored.
type scope struct {
	context.Context
	end context.CancelFunc
}

func newScope(ctx context.Context) *scope {
	s := &scope{}
	s.Context, s.end = context.WithCancel(ctx)
	return s
}

// feed contains the revisions that a watch delivers.
type feed struct {
	revisions chan transaction // closed when the watch ends
	end       func() error     // returns why it has ended
	stop      context.CancelFunc
}

// retry is the event for work that has failed, and must be repeated.
type retry struct {
	err  error
	work func(context.Context) statemachine.Event
}

// event is the result of some work.
type event struct {
	scope *scope
	statemachine.Event
}

func newArchiver(cfg Config, name string, m statemachine.Machine) *archiver {
	m.Me = name
	m.Interval = cfg.Interval
	m.BaseEvery = cfg.BaseEvery
	m.Continue = cfg.Continue
	a := &archiver{
		Config:     cfg,
		machine:    m,
		clock:      newClock(),
		events:     make(chan event),
		result:     make(chan error, 1),
		chainer:    cfg.Archive.Key.Chainer(),
		background: func(work func()) { go work() },
		sleep:      task.Wait,
	}

	a.spool = &spool{
		dir:      filepath.Join(cfg.Spool, "archive"),
		disk:     cfg.disk,
		spare:    durable.Spare,
		bucket:   cfg.Archive.Bucket,
		listener: cfg.Listener,
		wake:     make(chan struct{}, 1),
	}
	a.spool.markLate = cfg.Archive.MarkLate
	return a
}

// The names of temporary files in the spool begin with these, if the files need names: see scratch.NewFile.
const (
	baseFile    = "base.db"
	backlogFile = "backlog"
)

// run archives until ctx ends or the machine finishes.
func (a *archiver) run(ctx context.Context) error {
	var working sync.WaitGroup
	defer func() {
		working.Wait()
		a.discard()
		a.sending.discard()
	}()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	a.start = func(s *scope, work func(context.Context) statemachine.Event) {
		working.Go(func() {
			came := event{s, work(s)}
			select {
			case a.events <- came:
			case <-s.Done():
			}
		})
	}

	a.connection = newScope(ctx)
	a.upload = newScope(ctx)
	tick := time.NewTicker(a.Interval - max(a.Interval/10, reserve))
	defer tick.Stop()

	a.doAll(ctx, a.machine.Begin())
	for {
		select {
		case <-ctx.Done():
			a.cut(ctx, time.Time{})
			return ctx.Err()
		case err := <-a.result:
			return err
		case <-tick.C:
			a.handle(ctx, statemachine.Tick{})
		case e := <-a.events:
			if e.scope.Err() == nil {
				a.handle(ctx, e.Event)
			}
		case t, more := <-a.feed.revisions:
			if more {
				a.receive(ctx, t)
			} else {
				why := a.feed.end()
				a.feed = feed{}
				a.handle(ctx, ending(why))
			}
		}
	}
}

// reserve is the minimum time that each interval leaves for the upload.
const reserve = 500 * time.Millisecond

// ending returns the event for the error with which a watch has ended.
func ending(err error) statemachine.Event {
	if c := (*compactedError)(nil); errors.As(err, &c) {
		return statemachine.Compacted{To: c.to}
	}
	return statemachine.Failed{Err: err}
}

// handle passes an event to the machine, and carries out the resulting actions.
func (a *archiver) handle(ctx context.Context, e statemachine.Event) {
	if e == nil || ctx.Err() != nil {
		return
	}

	switch came := e.(type) {
	case connected:
		a.member = came.member
		a.leases = newLeases(came.member, a.background)
		a.reached = moment{came.is.Revision, a.clock.now()}
		a.checked = usersCheck{}
		e = came.is
	case answered:
		a.checked = usersCheck{came.users, max(came.is.Revision, a.at.Revision)}
		if len(came.accused) > 0 {
			a.handle(ctx, statemachine.Accused{Members: came.accused})
		}
		if came.users != nil {
			a.handle(ctx, statemachine.AuthChecked{Users: *came.users})
		}
		if came.users != nil && came.is.Revision > 0 { // an archiver that may not read gets no snapshot either
			a.handle(ctx, statemachine.UsersRead{Users: *came.users})
		}
		e = came.is
	case retry:
		a.Listener.Trouble(came.err)
		a.start(a.upload, func(ctx context.Context) statemachine.Event {
			a.sleep(ctx, pause)
			return came.work(ctx)
		})
		return
	case statemachine.Stored:
		a.useBase(came.Base)
	case statemachine.RecordingFailed:
		if err := os.MkdirAll(a.Spool, 0o700); err != nil { // for example, the mounted directory was deleted: a restart of the pod mounts it again
			a.finish(fmt.Errorf("%w: %w", ErrSpool, err))
			return
		}
	}

	a.doAll(ctx, a.machine.Step(a.clock.now(), e))
}

// doAll carries out all actions, and then handles their immediate results.
func (a *archiver) doAll(ctx context.Context, actions []statemachine.Action) {
	var came []statemachine.Event
	for _, action := range actions {
		came = append(came, a.do(ctx, action))
	}
	for _, e := range came {
		a.handle(ctx, e)
	}
}

// do carries out an action, or starts it in the background. It returns the immediate result, or nil.
func (a *archiver) do(ctx context.Context, action statemachine.Action) statemachine.Event {
	switch d := action.(type) {
	case statemachine.FindEnd:
		a.start(a.connection, a.findEnd)
	case statemachine.ReadNews:
		a.start(a.connection, func(ctx context.Context) statemachine.Event { return a.readNews(ctx, &d.End) })
	case statemachine.Connect:
		a.start(a.connection, a.connect)
	case statemachine.Disconnect:
		a.connection.end()
		a.connection = newScope(ctx)
		a.feed = feed{}
		a.discard()
	case statemachine.Discard:
		a.discard()
	case statemachine.Watch:
		a.at = d.After
		a.watch()
	case statemachine.Ask:
		member := a.member
		a.start(a.connection, func(ctx context.Context) statemachine.Event {
			answer := statemachine.Answered{At: a.clock.now()}
			var err error
			if answer.Revision, err = member.newest(ctx); err != nil && ctx.Err() == nil {
				a.Listener.Trouble(fmt.Errorf("%w: %w", ErrStore, err)) // without an answer, it is unknown whether all changes are recorded
			}
			accused, err := member.accused(ctx)
			if err != nil { // the changes of this interval are read again, from another member
				return statemachine.RecordingFailed{Err: err}
			}
			return answered{answer, member.users(ctx), accused}
		})
	case statemachine.TakeBase:
		return a.takeBase(d.After)
	case statemachine.Examine:
		saved := a.taking
		a.start(a.connection, func(ctx context.Context) statemachine.Event { return a.examine(ctx, saved, d) })
	case statemachine.Join:
		return a.join(d.Base)
	case statemachine.Record:
		return a.record(ctx, &d.End)
	case statemachine.Cut:
		return a.cut(ctx, d.Until)
	case statemachine.Inspect:
		a.inspect()
	case statemachine.StopRecording:
		a.upload.end()
		a.sending.discard()
		next := a.next
		a.upload = newScope(ctx)
		a.live = nil
		a.next = nil
		a.ownSegments = nil
		a.spool.resetComplete()
		if next != nil {
			return recordingFailed(a.spool.drop(next.path()))
		}
	case statemachine.Remember:
		return recordingFailed(a.remember())
	case statemachine.StandBy:
		a.Listener.StandBy(&d.End)
	case statemachine.Trouble:
		a.Listener.Trouble(d.Err)
	case statemachine.Finish:
		a.finish(d.Err)
	}
	return nil
}

// finish ends the archiver. Only the result of the first call counts.
func (a *archiver) finish(err error) {
	select {
	case a.result <- err:
	default:
	}
}

// recordingFailed returns the event for an error of the spool, or nil if err is nil.
func recordingFailed(err error) statemachine.Event {
	if err == nil {
		return nil
	}
	return statemachine.RecordingFailed{Err: fmt.Errorf("%w: %w", ErrSpool, err)}
}

func (a *archiver) connect(ctx context.Context) statemachine.Event {
	if err := a.spool.full(a.SpoolSize); err != nil {
		return statemachine.Failed{Err: err}
	}
	asked := a.clock.now()
	member, c, err := a.source.connect(ctx)
	if err != nil {
		return statemachine.Failed{Err: err}
	}
	c.At = asked
	return connected{member, c}
}

// connected is the event for a new connection.
type connected struct {
	member member
	is     statemachine.Connected
}

// watch starts a watch after the revision in a.at, and stops the last one.
func (a *archiver) watch() {
	if a.feed.stop != nil {
		a.feed.stop()
	}

	var end error
	watching := newScope(a.connection)
	member := a.member
	after := a.at.Revision
	out := make(chan transaction, 256)
	a.feed = feed{out, func() error { return end }, watching.end}

	a.start(watching, func(ctx context.Context) statemachine.Event {
		read, err := member.watch(ctx, after)
		if err != nil {
			return ending(err)
		}
		a.start(watching, func(ctx context.Context) statemachine.Event {
			defer close(out)
			end = read(ctx, out)
			return nil
		})
		return statemachine.Watching{}
	})
}

// receive compares a revision with the archive, or records it.
func (a *archiver) receive(ctx context.Context, t transaction) {
	if a.machine.Slept(a.clock.now()) {
		a.handle(ctx, statemachine.Tick{})
		return
	}

	if t.revision != a.at.Revision+1 {
		a.handle(ctx, statemachine.Failed{Err: missing(a.at.Revision, t.revision)})
		return
	}

	if a.machine.State == statemachine.Comparing {
		a.at = a.chainer.Next(a.at, t.records)
	} else if err := a.add(ctx, t); err != nil {
		a.handle(ctx, statemachine.RecordingFailed{Err: err})
		return
	}
	a.handle(ctx, statemachine.Received{At: a.at})
}

func missing(at, next int64) error {
	return hint.New(fmt.Errorf("revision %d came after %d: some are missing", next, at), etcdclient.NamespaceHint)
}

// add records a revision in the backlog and in all tracks.
func (a *archiver) add(ctx context.Context, t transaction) error {
	now := a.clock.now()
	if t.revision <= a.reached.revision {
		now = a.reached.at // the change is not newer than the connection
	}

	a.leases.add(ctx, t.leases)
	a.at = archive.Link{Revision: t.revision}
	if a.backlog != nil {
		if err := a.backlog.add(t, now); err != nil {
			return err
		}
	}

	full := false
	for _, track := range a.tracks() {
		if err := track.add(t.records, now); err != nil {
			return err
		}
		full = full || track.recorder.Size() > pieceSize || a.leases.full()
		a.at = track.end()
	}

	if full {
		a.handle(ctx, a.cut(ctx, time.Time{}))
	}
	return nil
}

// tracks returns the tracks that are being recorded. The track after the current base comes last.
func (a *archiver) tracks() (all []*track) {
	if a.next != nil {
		all = append(all, a.next)
	}
	if a.live != nil {
		all = append(all, a.live)
	}
	return all
}

// ErrFull is reported if no more changes can be recorded. When the archive is available again, the missing
// changes are read from etcd, or from a new snapshot.
var ErrFull = errors.New("the spool is full, because the archive is not available")

// record records changes after end. This can also continue an interrupted recording.
func (a *archiver) record(ctx context.Context, end *archive.Head) statemachine.Event {
	a.Listener.Follow(a.member.endpoint(), end)

	if len(a.tracks()) == 0 {
		var err error
		if a.live, err = a.newTrack(end.Line, end.Folder, end.At, end.Until); err != nil {
			return statemachine.Failed{Err: err}
		}
		a.live.intact = cmp.Or(end.Intact, a.live.intact)
		a.spool.setComplete(a.live.path())
	}

	came := a.cut(ctx, time.Time{}) // store older changes first, which may have had no space until now
	if _, is := came.(statemachine.Written); came != nil && !is {
		return came
	}

	a.reached.at = a.clock.now() // the watch may have begun long after the connection
	for _, track := range a.tracks() {
		track.recorder.Resume(a.reached.at)
	}
	return came
}

// cut ends the segments of all tracks, and adds them to the spool. They contain all changes before until.
func (a *archiver) cut(ctx context.Context, until time.Time) statemachine.Event {
	if len(a.tracks()) == 0 {
		return nil
	}

	if err := a.spool.full(a.SpoolSize); err != nil {
		return statemachine.Failed{Err: err}
	}
	if !a.spool.isIntact() {
		return statemachine.RecordingFailed{Err: fmt.Errorf("%w: changes were deleted from it before they were archived", ErrSpool)}
	}
	if err := a.member.follows(ctx); err != nil {
		return statemachine.RecordingFailed{Err: err}
	}

	a.leases.finishFile(ctx)
	var written statemachine.Written
	for _, track := range a.tracks() {
		users := a.checked.after(track.end().Revision)
		if track.hasNothingNew(until, users) {
			continue
		}

		track.setUsers(users)
		name, object, err := track.recorder.Finish(until, a.leases.granted)
		if err == nil {
			err = errors.Join(a.spool.add(track.path()+"/"+name, object), track.next(name))
		}
		if err != nil {
			return statemachine.RecordingFailed{Err: fmt.Errorf("%w: %w", ErrSpool, err)}
		}

		track.intact.Add(name, int64(len(object)))
		if track == a.live {
			a.ownSegments = append(a.ownSegments, name)
		} else {
			track.beforeBase = append(track.beforeBase, name)
		}
		written = statemachine.Written{Name: name, Size: int64(len(object)), Remains: track.recorder.Remains()}
	}

	if written.Name == "" {
		return nil
	}
	return written
}
