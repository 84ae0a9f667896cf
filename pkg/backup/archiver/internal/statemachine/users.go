package statemachine

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

const (
	// minUsersPause is how many intervals must pass between two bases that are taken because users or roles have changed.
	minUsersPause = 6
	// maxUsersPause limits how far that pause grows. It doubles with each base, as long as the users keep changing.
	maxUsersPause = time.Hour
)

// authChecked reports if the cluster has enabled authentication, and a restore could not enable it.
func (m *Machine) authChecked(users archive.Users) {
	if !m.live {
		return
	}

	m.end.Checked = &users
	if m.end.LacksRoot() {
		m.do(Trouble{ErrNoRoot})
	}
}

// usersChanged reports whether the current base lacks a change of users, roles or authentication.
func (m *Machine) usersChanged() bool { return m.users != nil && m.users.Contradicts(m.end.Users) }

// usersDue reports whether a base must be taken now because the users have changed.
// Enabling or disabling authentication only waits for the shortest pause.
func (m *Machine) usersDue() bool {
	if !m.usersChanged() {
		return false
	}

	pause := m.usersPause
	if m.users.Enabled != m.end.Users.Enabled {
		pause = minUsersPause * m.Interval
	}
	return m.now.Sub(m.usersTaken).Abs() >= pause
}

// pauseUsers sets the time before which changes of users cause no further base.
func (m *Machine) pauseUsers() {
	shortest := minUsersPause * m.Interval
	if keepChanging := m.now.Sub(m.usersTaken).Abs() < 2*m.usersPause; keepChanging {
		m.usersPause = max(shortest, min(2*m.usersPause, maxUsersPause))
	} else {
		m.usersPause = shortest
	}
	m.usersTaken = m.now
}
