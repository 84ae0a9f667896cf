package statemachine

import (
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// baseState is the progress of the next base.
type baseState int

const (
	none    baseState = iota
	taking            // from a member
	storing           // in the archive; the recorded changes follow it, too
)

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

// join makes the recorded changes follow the new base when the watch has reached its revision. Until it is
// known that the watch follows the connected cluster, the base could be from another one.
func (m *Machine) join() {
	t := m.examined
	if t == nil {
		return
	}
	reached := m.watching && m.last >= t.Base.At.Revision
	if !reached && !m.Once {
		return
	}

	m.examined = nil
	unlinked := errors.Is(t.Fits, archive.ErrUnlinked)
	switch {
	case t.Fits == nil:
	case m.live && unlinked && t.Base.At.Revision == m.end.At.Revision: // the watch shows that nothing has changed since
		t.Base.Line = m.end.Line
		t.Base.At = m.end.At
		t.Base.Check = m.end.At
		t.Fits = nil
	case m.live && unlinked:
		m.postpone(errUnlinked)
		return
	case m.live:
		m.do(Cut{m.until})
		m.otherHistory("a snapshot of another member has another history")
		return
	case unlinked:
		m.newLine(m.unlinked(t.Base.Compacted))
	case !m.ownsArchive():
		m.refuse("it has another history")
		return
	default:
		m.newLine(historyChanged)
	}

	t.Base.Proven = t.Fits == nil && m.end != nil
	if !t.Base.Proven {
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
	m.end = &archive.Head{Line: b.Line, Folder: b.Name, At: j.At, Until: b.Until, Taken: b.Taken, Users: b.UserState(), Auth: b.Auth, Writer: m.Me, Log: b.Log}
	if b.At == j.At {
		m.end.Remains = b.Remains
	}
	m.trail = slices.Compact([]archive.Link{b.Check, b.At, j.At})
}

// stored replaces the current base with a new one that is in the archive.
func (m *Machine) stored(b archive.Base) {
	if m.usersChanged() {
		m.pauseUsers()
	}
	m.live = true
	m.base = none
	m.end.Folder = b.Name
	m.end.Taken = b.Taken
	m.end.Users = b.UserState()
	m.users = nil // it may be older than the base
	m.end.Log = b.Log
	m.end.Size = b.Snapshot.Size
	m.end.Since = 0
	m.end.Damaged = false
	m.end.Intact = nil
	m.end.Member = b.Member
	m.end.Auth = b.Auth
	m.end.Checked = nil
	m.do(Remember{})
	if m.Once {
		m.do(Finish{})
	}
}
