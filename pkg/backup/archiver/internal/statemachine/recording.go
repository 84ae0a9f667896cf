package statemachine

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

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
	case UsersRead:
		m.users = &e.Users
	case AuthChecked:
		m.authChecked(e.Users)
	case Accused:
		if m.live && slices.Contains(e.Members, m.end.Member) {
			m.giveUpBase(ErrAccused)
		}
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
		if m.followsBase() {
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
		trail := slices.Compact(append(slices.Clone(m.trail), m.end.At))
		m.do(Examine{m.end.Line, m.end.Folder, trail, m.end.Remains})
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

// followsBase reports whether the recorded changes follow a base that is in the archive, or is being uploaded.
func (m *Machine) followsBase() bool { return m.live || m.base == storing }

// lost handles the end of a connection. It stores the recorded changes. The recording continues after the
// next connection.
func (m *Machine) lost(err error) {
	if m.followsBase() {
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
	if !m.followsBase() {
		return
	}

	m.do(Cut{m.until})
	m.cuts++
	if m.cuts%inspectEvery == 0 {
		m.do(Inspect{})
	}

	old := m.now.Sub(m.end.Taken).Abs() > m.BaseEvery
	manyChanges := m.end.Since > max(minChanges, 2*m.end.Size)
	postponed := m.now.Before(m.nextBase)
	if m.base == none && !postponed && (old || manyChanges || m.usersDue()) {
		m.takeBase()
	}
}

// inspected handles the result of Inspect.
func (m *Machine) inspected(a Inspected) {
	switch {
	case !m.live:
	case a.Gone:
		m.do(Trouble{ErrLost})
		m.restart()
	case a.Rival:
		m.end.Writer = a.Writer
		m.standBy()
	case a.Damaged:
		m.giveUpBase(ErrDamaged)
	}
}

// giveUpBase reports why the current base is unusable, and makes a new one due.
func (m *Machine) giveUpBase(why error) {
	m.do(Trouble{why})
	m.end.Damaged = true
	m.end.Taken = time.Time{}
}
