package statemachine

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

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
		return "the cluster was restored: its Raft log is new"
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
	switch {
	case i >= 0 && m.trail[i].Revision < m.end.At.Revision && !m.Once:
		m.do(Watch{m.trail[i]})
	case m.uninterrupted() && near(m.end.At):
		m.do(Watch{m.end.At})
		m.sameCluster()
		m.watching = false
	case !m.ownsArchive() && (m.wasRefused || m.archivedMemberIsUnknown()):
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

// archivedMemberIsUnknown reports whether the archive identifies its cluster only by a member, and the connected
// cluster does not have that member.
func (m *Machine) archivedMemberIsUnknown() bool {
	return m.end.Log == nil && !slices.Contains(m.connected.Members, m.end.Member)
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
	m.last = m.end.At.Revision
	m.until = m.end.Until
	m.live = !m.pending()
	m.watching = true
	m.do(Record{*m.end})
	clockWasAhead := m.end.Until.Sub(m.now) > m.BaseEvery // the times in a folder never go back
	if clockWasAhead || m.end.Damaged {
		m.end.Taken = time.Time{} // so a new base is due
	}
}
