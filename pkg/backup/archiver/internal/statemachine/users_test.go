package statemachine

import (
	"slices"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// basesFor returns the intervals in which a base is taken, if the users are those that a function returns for each one.
func basesFor(intervals int, users func(interval int) archive.Users) (taken []int) {
	m := Machine{Me: "me", Interval: 10 * time.Second, BaseEvery: 100 * time.Hour}
	m.Begin()
	for _, s := range recording() {
		m.Step(start, s.event)
	}

	for i := range intervals {
		now := start.Add(time.Duration(i) * m.Interval)
		m.Step(now, UsersRead{users(i)})
		if !slices.Contains(m.Step(now, Answered{now, 20}), Action(TakeBase{20})) {
			continue
		}
		taken = append(taken, i)
		b := base(20)
		b.Users = users(i).Revision
		if users(i).Enabled {
			b.Auth = archive.AuthOn
		}
		m.Step(now, Stored{b})
	}
	return taken
}

func TestRateOfBasesForUsers(t *testing.T) {
	t.Parallel()
	changing := func(i int) archive.Users { return archive.Users{Revision: uint64(2 + i)} }
	if got := basesFor(1200, changing); !slices.Equal(got, []int{0, 6, 18, 42, 90, 186, 378, 738, 1098}) {
		t.Errorf("users that keep changing: %v", got)
	}

	enabled := func(i int) archive.Users { return archive.Users{Revision: uint64(2 + i), Enabled: i > 100} }
	if got := basesFor(110, enabled); !slices.Equal(got, []int{0, 6, 18, 42, 90, 101}) {
		t.Errorf("authentication is enabled meanwhile: %v", got)
	}

	paused := func(i int) archive.Users { return changing(min(i, 18) + max(0, i-99)) }
	if got := basesFor(110, paused); !slices.Equal(got, []int{0, 6, 18, 100, 106}) {
		t.Errorf("after a quiet time: %v", got)
	}
}
