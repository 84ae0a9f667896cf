package statemachine

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

const (
	// tooFar is how many revisions a watch may start in the past without slowing down etcd. An archiver that is further
	// behind takes a new snapshot.
	tooFar = 20_000
	// quietTicks is after how many intervals without new objects another archiver counts as stopped. It is
	// not checked more often, because stores charge for each request.
	quietTicks = 3
	// inspectEvery is how many intervals there are between two Inspect actions.
	inspectEvery = 6
	// maxTickDelay is by how much a tick can be late on a busy machine. After a longer delay, the process
	// counts as suspended.
	maxTickDelay = 10 * time.Second
	// refusedTicks is how many ticks a refused archiver waits before it checks the archive again.
	refusedTicks = 6
	// minChanges is how many bytes of changes must follow a base before their size is a reason for a new one.
	minChanges = 64 << 20
	// trailLength is the maximum number of Links in a trail. They need 10 MiB. At this length, the older half is
	// forgotten.
	trailLength = 1 << 18
)

// Machine is the state of an archiver. Set the exported fields before the first Step.
type Machine struct {
	Me        string // name of this archiver in the archive
	Continue  string // name of a timeline that this cluster continues, even if nothing else shows that
	Interval  time.Duration
	BaseEvery time.Duration
	Once      bool // end after the first base

	State State
	Known bool // the archive belongs to this cluster, even if the history differs

	now     time.Time
	actions []Action
	waiting bool // try again with the next tick
	ticks   int  // since the state was entered

	end     *archive.Head   // end of the archive, including the recorded changes; nil: the next base begins a new timeline
	since   *archive.Origin // the timeline before the new one; nil: there is none
	trail   []archive.Link  // Links up to the end, by which the history is identified
	stopped string          // folder and last segment of another archiver that has stopped

	wasRefused bool // the cluster was refused before: do not take another base to compare it

	connected Connected
	followed  *Connected // connection through which the changes up to the end were received; nil: none
	compacted int64      // etcd has compacted up to this revision; 0: unknown
	watching  bool       // the watch follows the connected cluster, and ends if that is replaced
	last      int64      // newest revision that the watch has delivered
	asking    bool       // there is no answer to Ask yet
	asked     int64      // the answer to Ask cannot be lower
	answer    *Answered  // answer to Ask; nil after the watch has delivered all revisions up to it
	until     time.Time  // all changes before this time are recorded

	live      bool // the recorded changes follow a base that is in the archive
	base      baseState
	examined  *Examined // the new base, until it is joined
	baseUntil time.Time // the new base contains all changes before this time
	nextBase  time.Time // do not take another base earlier
	cuts      int       // number of intervals since the start
}

// baseState is the progress of the next base.
type baseState int

const (
	none    baseState = iota
	taking            // from a member
	storing           // in the archive; the recorded changes follow it, too
)

// Begin returns the first actions.
func (m *Machine) Begin() []Action {
	m.restart()
	return m.actions
}

// Step processes an event, and returns the actions that follow from it.
func (m *Machine) Step(now time.Time, e Event) []Action {
	slept := m.Slept(now)
	m.now = now
	m.actions = nil
	if slept {
		m.lost(errSlept)
	}
	if _, ok := e.(Tick); ok {
		m.ticks++
	}
	switch e := e.(type) { // these do not depend on the connection
	case Stored:
		m.stored(e.Base)
		return m.actions
	case RecordingFailed:
		m.restart()
		m.retry(e.Err)
		return m.actions
	case Written:
		if m.end != nil {
			m.end.Newest = e.Name
			m.end.Writer = m.Me
			m.end.Until = m.until
			m.end.Since += e.Size
			m.end.Remains = &e.Remains
		}
		return m.actions
	}
	switch m.State {
	case Looking:
		m.looking(e)
	case Comparing:
		m.comparing(e)
	case StandingBy:
		m.standingBy(e)
	case Recording:
		m.recording(e)
	case Refused:
		if m.ticks == refusedTicks {
			m.restart()
		}
	}
	return m.actions
}

// Slept reports whether there was no event for much longer than an interval, because the process was
// suspended. Changes that arrive now may have been made long ago.
func (m *Machine) Slept(now time.Time) bool {
	return m.State == Recording && !m.Once && now.Sub(m.now) > m.Interval+maxTickDelay
}

func (m *Machine) do(actions ...Action) { m.actions = append(m.actions, actions...) }

func (m *Machine) enter(s State) {
	m.State = s
	m.ticks = 0
	m.waiting = false
}

// retry reports an error, and tries again with the next tick. With Once, it ends the archiver.
func (m *Machine) retry(err error) {
	if m.Once {
		m.do(Finish{err})
		return
	}
	m.do(Trouble{err})
	m.waiting = true
}

// restart forgets all facts about the archive, and reads its end again.
func (m *Machine) restart() {
	m.enter(Looking)
	m.base = none
	m.followed = nil
	m.do(Disconnect{}, StopRecording{}, FindEnd{})
}

func (m *Machine) looking(e Event) {
	switch e := e.(type) {
	case Tick:
		if m.waiting {
			m.waiting = false
			m.do(FindEnd{})
		}
	case Failed:
		switch {
		case errors.Is(e.Err, archive.ErrKey), errors.Is(e.Err, archive.ErrAmbiguous):
			m.do(Finish(e))
		case m.last == 0 && (errors.Is(e.Err, bucket.ErrURL) || errors.Is(e.Err, bucket.ErrDenied)):
			m.do(Finish(e)) // the archiver has just been started, so the user can correct the settings now
		default:
			m.retry(e.Err)
		}
	case Found:
		m.end = e.End
		m.since = nil
		m.Known = m.Known || e.Known
		if e.End != nil && e.End.Gone {
			m.newLine("the objects of the previous timeline were deleted")
		} else if e.End != nil {
			m.trail = e.End.Trail
		}
		m.connect()
	}
}

// newLine makes the next base begin a new timeline. why is stored in the archive.
func (m *Machine) newLine(why string) {
	m.since = &archive.Origin{Line: m.end.Line, Revision: m.end.At.Revision, Why: why}
	m.end = nil
}

// connect connects to the cluster again. Answers and snapshots from the last connection no longer count.
func (m *Machine) connect() {
	m.enter(Comparing)
	m.asking = false
	m.answer = nil
	m.examined = nil
	m.until = time.Time{}
	m.do(Connect{})
}

func (m *Machine) comparing(e Event) {
	switch e := e.(type) {
	case Tick:
		if m.waiting {
			m.connect()
		}
	case Failed:
		m.do(Disconnect{})
		m.retry(e.Err)
	case Connected:
		m.connected = e
		m.compacted = 0
		if m.end == nil {
			m.startWithBase()
		} else if why := m.otherCluster(); why != "" {
			m.otherHistory(why)
		} else {
			m.compare()
		}
	case Compacted:
		m.compacted = e.To
		m.compare()
	case Received:
		if e.At.Revision < m.end.At.Revision {
			return
		}
		if e.At != m.end.At {
			m.recordsDiffer()
			return
		}
		m.sameCluster()
	}
}

// otherCluster returns why the connected cluster cannot have the archived history, or "". It compares only
// the revision and the Raft log.
func (m *Machine) otherCluster() string {
	c := m.connected
	if c.Revision < m.end.At.Revision {
		return wentBack(m.end.At.Revision, c.Revision).Error()
	}
	return otherLog(m.end.Log, c.Log.Cluster, c.Ahead)
}

// otherLog returns why a member has another Raft log than log, or "".
func otherLog(log *archive.Log, cluster string, ahead int64) string {
	switch {
	case log != nil && log.Cluster != cluster:
		return "the cluster was restored, and has another ID"
	case log != nil && ahead < log.Ahead:
		return "the cluster was restored: its log is a new one"
	}
	return ""
}

func wentBack(from, to int64) error {
	return fmt.Errorf("the cluster went back from revision %d to %d", from, to)
}

// compare starts the watch at the first archived revision that etcd still has. The more revisions are equal,
// the more certain it is that this is the same history.
func (m *Machine) compare() {
	near := func(l archive.Link) bool { return m.connected.Revision-l.Revision <= tooFar } // A3
	i := slices.IndexFunc(m.trail, func(l archive.Link) bool { return l.Revision >= m.compacted && near(l) })
	unknownMember := func() bool { return m.end.Log == nil && !slices.Contains(m.connected.Members, m.end.Member) }
	switch {
	case i >= 0 && m.trail[i].Revision < m.end.At.Revision && !m.Once:
		m.do(Watch{m.trail[i]})
	case m.uninterrupted() && near(m.end.At):
		m.do(Watch{m.end.At})
		m.sameCluster()
		m.watching = false
	case !m.ownsArchive() && (m.wasRefused || unknownMember()):
		m.refuse("nothing shows that it is the same")
	case m.pending():
		m.restart()
	default: // a snapshot may still contain the records since the end
		m.startWithBase()
	}
}

// uninterrupted reports whether the cluster still has the Raft log that was followed up to the end. This is
// certain if there was no election since. Then no records need to be compared.
func (m *Machine) uninterrupted() bool {
	f := m.followed
	c := m.connected
	if f == nil || c.Proxied {
		return false
	}
	sameLog := f.Term == c.Term && otherLog(&f.Log, c.Log.Cluster, c.Ahead) == ""
	return m.compacted <= m.end.At.Revision && sameLog
}

// recordsDiffer handles a watch that delivered other records than the archived ones. Only a snapshot can show
// whether the cluster has another history, because a proxy can change the records of a watch.
func (m *Machine) recordsDiffer() {
	switch {
	case m.pending():
		m.restart()
	case !m.ownsArchive() && m.wasRefused:
		m.refuse(historyChanged)
	default:
		m.startWithBase()
	}
}

const (
	// historyChanged is why a timeline ends if the cluster's records differ from the archived ones.
	historyChanged = "the cluster has another history now"
	// unproven is why a timeline ends if it is unknown whether the cluster has the same history.
	unproven = "nothing was left in the cluster that would show whether it is the same history"
)

// unlinked returns why the timeline ends if a snapshot cannot be compared with it, because etcd has compacted
// all revisions up to compacted.
func (m *Machine) unlinked(compacted int64) string {
	recognized := m.end.Log != nil || slices.Contains(m.connected.Members, m.end.Member)
	if recognized && compacted > m.end.At.Revision {
		return archive.Forgotten
	}
	return unproven
}

// ownsArchive reports whether the archive belongs to this cluster, even if the history differs.
func (m *Machine) ownsArchive() bool {
	return m.Known || m.end.Writer == m.Me || m.end.Line == m.Continue
}

// pending reports whether the recorded timeline is new, and its first base is not in the archive yet.
func (m *Machine) pending() bool { return m.base == storing && !m.live }

// otherHistory handles a cluster whose history differs from the archived one.
func (m *Machine) otherHistory(why string) {
	switch {
	case m.pending():
		m.restart()
	case m.ownsArchive():
		m.newLine(why)
		m.do(Disconnect{}, StopRecording{})
		m.connect()
	default:
		m.refuse(why)
	}
}

func (m *Machine) refuse(why string) {
	m.wasRefused = true
	m.reject(errOther(m.end, why))
}

// reject stops the recording because of an error that the user has to correct, and checks again later.
func (m *Machine) reject(err error) {
	m.enter(Refused)
	m.do(Disconnect{}, StopRecording{})
	m.retry(err)
}

// sameCluster handles a cluster that has the archived history.
func (m *Machine) sameCluster() {
	m.Known = true
	m.do(Remember{})
	if m.end.Writer != m.Me && m.end.Folder+m.end.Newest != m.stopped {
		m.standBy()
		return
	}
	m.enter(Recording)
	m.last, m.until, m.live, m.watching = m.end.At.Revision, m.end.Until, !m.pending(), true
	m.do(Record{*m.end})
	if m.end.Until.Sub(m.now) > m.BaseEvery { // a clock was ahead, and the times in a folder never go back
		m.end.Taken = time.Time{} // so a new base is due
	}
}

func (m *Machine) standBy() {
	m.enter(StandingBy)
	m.do(Disconnect{}, StopRecording{}, StandBy{*m.end})
}

func (m *Machine) standingBy(e Event) {
	switch e := e.(type) {
	case Tick:
		if m.ticks%quietTicks == 0 {
			m.do(ReadNews{*m.end})
		}
	case News:
		if e.Newest == "" {
			m.stopped = m.end.Folder + m.end.Newest
			m.restart()
			return
		}
		m.end.Newest = e.Newest
		m.end.At.Revision = e.Revision
		m.end.Until = e.Until
		m.do(StandBy{*m.end})
	case Failed: // this does not mean that the other archiver has stopped
		m.do(Trouble(e))
	}
}

// startWithBase takes a base, and records the changes that will follow it.
func (m *Machine) startWithBase() {
	m.enter(Recording)
	m.last = m.connected.Revision
	m.until = m.connected.At
	m.live = false
	m.watching = false
	m.do(StopRecording{})
	if !m.Once {
		m.do(Watch{archive.Link{Revision: m.last}})
	}
	m.takeBase()
}

func (m *Machine) takeBase() {
	m.base = taking
	m.baseUntil = m.until
	m.do(TakeBase{m.last})
}

func (m *Machine) recording(e Event) {
	switch e := e.(type) {
	case Tick:
		if m.asking || m.answer != nil { // the last interval is not complete yet: store the changes received so far
			m.cut()
		}
		if !m.asking && m.watching {
			m.asking = true
			m.asked = m.last
			m.do(Ask{})
		}
	case Watching:
		m.watching = true
		m.join()
	case Answered:
		if e.Revision > 0 && e.Revision < m.asked {
			m.lost(wentBack(m.asked, e.Revision))
			return
		}
		m.asking = false
		m.answer = &e
		m.confirm()
	case Received:
		m.last = e.At.Revision
		if m.live || m.base == storing {
			m.advance(e.At)
		}
		m.join()
		m.confirm()
	case Saved: // the snapshot must be from the cluster that the watch follows
		if why := otherLog(&m.connected.Log, e.Cluster, e.Ahead); why != "" {
			m.lost(errors.New(why))
			return
		}
		if m.end == nil {
			m.do(Examine{})
			return
		}
		m.do(Examine{m.end.Line, m.end.Folder, slices.Compact(append(slices.Clone(m.trail), m.end.At)), m.end.Remains})
	case NoSpace:
		if m.live {
			m.postpone(e.Err)
		} else {
			m.lost(e.Err)
		}
	case Examined:
		m.examined = &e
		m.join()
	case KeysDiffer:
		m.reject(e.Err)
	case Joined:
		m.joined(e)
	case Inspected:
		m.inspected(e)
	case Compacted:
		m.lost(fmt.Errorf("revisions up to %d are compacted", e.To))
		m.followed = nil
	case Failed:
		m.lost(e.Err)
	}
}

// lost handles the end of a connection. It stores the recorded changes. The recording continues after the
// next connection.
func (m *Machine) lost(err error) {
	if m.live || m.base == storing {
		m.do(Cut{m.until})
		followed := m.connected
		m.followed = &followed
	}
	if m.base == taking {
		m.base = none
	}
	m.enter(Comparing)
	m.do(Disconnect{})
	m.retry(err)
}

// advance moves the end to a recorded revision.
func (m *Machine) advance(at archive.Link) {
	m.end.At = at
	m.end.Remains = nil
	if len(m.trail) >= trailLength {
		m.trail = append(m.trail[:0], m.trail[trailLength/2:]...)
	}
	m.trail = append(m.trail, at)
}

// confirm ends an interval when the watch has delivered all revisions that existed at the time of the answer.
func (m *Machine) confirm() {
	if m.answer == nil || m.last < m.answer.Revision {
		return
	}
	if m.answer.Revision > 0 {
		m.until = m.answer.At
	}
	m.answer = nil
	m.cut()
}

// cut stores the recorded changes, and starts the actions that are due: Inspect, and a new base.
func (m *Machine) cut() {
	if !m.live && m.base != storing {
		return
	}
	m.do(Cut{m.until})
	m.cuts++
	if m.cuts%inspectEvery == 0 {
		m.do(Inspect{})
	}
	old := m.now.Sub(m.end.Taken).Abs() > m.BaseEvery || m.end.Since > max(minChanges, 2*m.end.Size)
	if m.base == none && old && !m.now.Before(m.nextBase) {
		m.takeBase()
	}
}

// join makes the recorded changes follow the new base when the watch has reached its revision. Until it is
// known that the watch follows the connected cluster, the base could be from another one.
func (m *Machine) join() {
	t := m.examined
	reached := func() bool { return m.watching && m.last >= t.Base.At.Revision }
	if t == nil || !reached() && !m.Once {
		return
	}
	m.examined = nil
	switch {
	case t.Fits == nil:
	case m.live && errors.Is(t.Fits, archive.ErrUnlinked) && t.Base.At.Revision == m.end.At.Revision: // the watch shows that nothing has changed since
		t.Base.Line, t.Base.At, t.Base.Check, t.Fits = m.end.Line, m.end.At, m.end.At, nil
	case m.live && errors.Is(t.Fits, archive.ErrUnlinked):
		m.postpone(errUnlinked)
		return
	case m.live:
		m.do(Cut{m.until})
		m.otherHistory("a snapshot of another member has another history")
		return
	case errors.Is(t.Fits, archive.ErrUnlinked):
		m.newLine(m.unlinked(t.Base.Compacted))
	case !m.ownsArchive():
		m.refuse("it has another history")
		return
	default:
		m.newLine(historyChanged)
	}
	if t.Base.Proven = t.Fits == nil && m.end != nil; !t.Base.Proven {
		t.Base.Continues = m.since
	}
	log := m.connected.Log // a copy, because the next connection replaces m.connected
	t.Base.Writer = m.Me
	t.Base.Log = &log
	t.Base.Until = m.baseUntil
	m.do(Join{t.Base})
}

// postpone discards the new base, and takes another one later. The recording continues.
func (m *Machine) postpone(err error) {
	m.base = none
	m.nextBase = m.now.Add(10 * m.Interval)
	m.do(Discard{}, Trouble{err})
}

func (m *Machine) joined(j Joined) {
	m.base = storing
	if m.live {
		return
	}
	b := j.Base
	m.end = &archive.Head{Line: b.Line, Folder: b.Name, At: j.At, Until: b.Until, Taken: b.Taken, Users: b.Users, Writer: m.Me, Log: b.Log}
	if b.At == j.At {
		m.end.Remains = b.Remains
	}
	m.trail = slices.Compact([]archive.Link{b.Check, b.At, j.At})
}

// stored replaces the current base with a new one that is in the archive.
func (m *Machine) stored(b archive.Base) {
	m.live = true
	m.base = none
	m.end.Folder = b.Name
	m.end.Taken = b.Taken
	m.end.Users = b.Users
	m.end.Log = b.Log
	m.end.Size = b.Snapshot.Size
	m.end.Since = 0
	m.do(Remember{})
	if m.Once {
		m.do(Finish{})
	}
}

// inspected handles the result of Inspect.
func (m *Machine) inspected(a Inspected) {
	switch {
	case !m.live:
	case a.Gone:
		m.do(Trouble{errGone})
		m.restart()
	case a.Rival:
		m.end.Writer = a.Writer
		m.standBy()
	case a.Users != 0 && a.Users != m.end.Users:
		m.end.Users = a.Users
		m.end.Taken = time.Time{}
		m.nextBase = time.Time{}
	}
}
