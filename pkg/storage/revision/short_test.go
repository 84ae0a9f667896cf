package revision_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// noonShort is the slow clock at noon. Restored clusters depend on it, so it must never become lower.
const noonShort = 5_974_560_000_000

func TestShortI5(t *testing.T) {
	t.Parallel()
	lost := []string{"m2"}
	for name, tc := range map[string]struct {
		seen    int64
		missing []string
		now     time.Time
		want    int64
		ahead   bool
	}{
		"all voters are known":         {500, nil, noon(), 500 + revision.Margin, false},
		"a voter is missing":           {500, lost, noon(), noonShort, false},
		"restored a minute ago":        {noonShort - 6_000_000, nil, noon(), noonShort, false},
		"evidence above the clock":     {2 * noonShort, lost, noon(), 2*noonShort + revision.Margin, true},
		"restored by Auto":             {noonFloor - 1e12, lost, noon(), noonFloor, false},
		"restored by Auto, all known":  {noonFloor - 1e12, nil, noon(), noonFloor - 1e12 + revision.Margin, true},
		"the last year with 14 digits": {500, lost, time.Date(2056, 1, 1, 0, 0, 0, 0, time.UTC), 97_822_080_000_000, false},
	} {
		p, err := revision.Short(100, seen(tc.seen), tc.missing, tc.now)
		if err != nil || p.First != tc.want || !holds(p, 100, []int64{tc.seen}) || p.AheadOfShort(tc.now) != tc.ahead {
			t.Errorf("%s: %+v, %v; want %d", name, p, err, tc.want)
		}
	}
	if p, err := revision.Short(100, nil, lost, time.Unix(0, 0)); !errors.Is(err, revision.ErrNotCleared) {
		t.Errorf("with a dead clock: %+v, %v", p, err)
	}
}

// TestShortAfterShortI5 restores a busy cluster repeatedly, after a millisecond or up to some weeks, with all, old or
// no evidence. It must always start above the revision that it had reached, with at most 14 digits.
func TestShortAfterShortI5(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		first, reached, now := int64(1000), int64(1000), noon()
		for range 100 {
			elapsed := 1 + random.Int64N(1<<random.IntN(32)) // in milliseconds
			now = now.Add(time.Duration(elapsed) * time.Millisecond)
			reached += random.Int64N(95 * elapsed)
			known, missing := seen(reached), []string(nil)
			switch random.IntN(3) {
			case 0:
				known, missing = nil, []string{"m1"}
			case 1:
				known, missing = seen(first), []string{"m1"}
			}
			p, err := revision.Short(1000, known, missing, now)
			if err != nil || !revision.Clears(p.First, reached) || p.First >= revision.ShortEnd || p.AheadOfShort(now) {
				t.Fatalf("seed %d: it had reached %d: %+v, %v", seed, reached, p, err)
			}
			first, reached = p.First, p.First
		}
	}
}
