package archive_test

import (
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestPruneAfterWrongClock gives the second of four snapshots a wrong time. It must not stay for ever, and it must not
// replace the first one. prune only deletes a snapshot from the future if the newest one agrees with its own clock.
func TestPruneAfterWrongClock(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		second, since, now time.Duration // after the first snapshot; the others follow after 2 and 3 days
		deleted            int
	}{
		{-archive.ClockSkew, day, 3 * day, 1},
		{-archive.ClockSkew - time.Second, day, 3 * day, 0},
		{-365 * day, 2 * day, 3 * day, 2},
		{365 * day, 2 * day, 3 * day, 2},
		{365 * day, 3 * day, 3*day + archive.AgreeWithin - time.Second, 3},
		{365 * day, 3 * day, 3*day + archive.AgreeWithin, 0},
	} {
		d := newDays(t, archive.Key{}, noon())
		for _, at := range []time.Duration{0, c.second, 2 * day, 3 * day} {
			d.Now = noon().Add(at)
			d.Base()
			d.Put("watched", nil)
			d.Put("watched", nil)
			d.Away()
		}
		plan, err := d.Archive.PlanPrune(t.Context(), archive.Policy{Since: noon().Add(c.since), Now: noon().Add(c.now)}, nil)
		if kit.Must(t, err); len(plan.Delete) != c.deleted {
			t.Errorf("%+v: it deletes %d", c, len(plan.Delete))
		}
	}
}

// TestMisdatedState asks for a time that only a snapshot with a wrong clock seems to have.
func TestMisdatedState(t *testing.T) {
	t.Parallel()
	first := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, timeline := range []bool{false, true} {
		s := newDays(t, archive.Key{}, first)
		s.add(1, 2, false)
		if s.Now = first.Add(-20 * day); timeline {
			s.Restored(archive.Forgotten)
		}
		s.Base()
		for at, want := range map[time.Time]bool{first.Add(-10 * day): true, first.Add(time.Minute): false} {
			past, err := s.Archive.Recall(t.Context(), archive.Moment{Time: at}, nil)
			kit.Must(t, err)
			if past.Close(); past.Misdated != want {
				t.Errorf("another timeline: %v; %s is misdated: %v", timeline, at, past.Misdated)
			}
		}
	}
}
