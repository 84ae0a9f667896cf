package history

import (
	"math/rand/v2"
	"testing"
	"time"
)

var noon = time.Date(2026, 11, 26, 12, 0, 0, 0, time.UTC)

// live returns the states of a member that applies one entry each second, most of them writes.
func live(random *rand.Rand, from Copy, entries int) (states []Copy) {
	for range entries {
		from.Database.Index++
		from.Database.Revision += min(random.Int64N(10), 1)
		from.Revision, from.Written = from.Database.Revision, from.Written.Add(time.Second)
		states = append(states, from)
	}
	return states
}

// TestRestoreWithSameIDs lets a cluster go back to a snapshot. No state after that may pass for a continuation of the abandoned
// data, and no two states of one history for strangers.
func TestRestoreWithSameIDs(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	for range 50 {
		old := live(random, Copy{ClusterID: "c1", Began: noon, Written: noon}, 500)
		end := old[len(old)-1]
		restored := old[100+random.IntN(300)]
		restored.Database.Index = 3
		restored.Began, restored.Written = end.Written.Add(time.Minute), end.Written.Add(time.Minute)
		later := live(random, restored, 500)
		for i, state := range later {
			if state.SameHistory(end) && state.Revision != end.Revision {
				t.Fatalf("%+v passes for the history of %+v", state, end)
			}
			backup := old[random.IntN(len(old))]
			backup.Began = backup.Written
			if !old[i].SameHistory(backup) || !state.SameHistory(later[random.IntN(len(later))]) {
				t.Fatalf("entry %d is a stranger in its own history", i)
			}
		}
	}
}

func TestAbandoned(t *testing.T) {
	t.Parallel()
	now := Copy{Written: noon}
	for age, want := range map[time.Duration]bool{abandonTime: false, abandonTime + time.Second: true} {
		if got := (Copy{Written: noon.Add(-age)}).AbandonedFor(now); got != want {
			t.Errorf("%s: got %t", age, got)
		}
	}
	if (Copy{}).AbandonedFor(now) || now.AbandonedFor(Copy{}) {
		t.Error("an unknown time counts as long ago")
	}
}

// A directory was last written between the time in a backup and the time of its file.
func TestTimeOfBackup(t *testing.T) {
	t.Parallel()
	directory := Copy{Revision: 9000, Written: noon}
	for at, same := range map[Point]bool{
		{Revision: 5000, Index: firstEntries - 1}: false, // it was taken right after a restore
		{Revision: 5000, Index: firstEntries}:     true,  // the file was copied
		{Revision: 500, Index: 510}:               true,  // the cluster was never restored
	} {
		if got := OfBackup(nil, at, noon.Add(-time.Hour), noon.Add(time.Hour)).SameHistory(directory); got != same {
			t.Errorf("%+v: got %t", at, got)
		}
	}
}
