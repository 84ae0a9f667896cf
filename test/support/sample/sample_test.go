package sample

import (
	"slices"
	"strconv"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/need"
)

func TestDefaultSeed(t *testing.T) {
	t.Setenv("TEST_SEED", "")
	if got := seed(t); got != 1 {
		t.Errorf("the default seed is %d, want 1", got)
	}
}

func TestOf(t *testing.T) {
	all := []int{0, 1, 2, 3, 4, 5, 6}
	t.Setenv("TEST_FULL", "")
	t.Setenv("TEST_TURNS", "")
	var taken []int
	seeds := 3
	if need.FewerCases(t) {
		seeds *= short
	}
	for seed := range seeds {
		t.Setenv("TEST_SEED", strconv.Itoa(1000+seed))
		part := Of(t, 3, all)
		if len(part) > 3 || !slices.Equal(part, Of(t, 3, all)) {
			t.Errorf("seed %d selects %v, and then %v", seed, part, Of(t, 3, all))
		}
		taken = append(taken, part...)
	}
	if slices.Sort(taken); !slices.Equal(taken, all) {
		t.Errorf("%d consecutive seeds select %v", seeds, taken)
	}
	t.Setenv("TEST_FULL", "1")
	if got := Of(t, 3, all); !slices.Equal(got, all) {
		t.Errorf("TEST_FULL=1 selects %v", got)
	}
}

// TestTurns checks that consecutive seeds run each case once, and that no case is left out without TEST_TURNS.
func TestTurns(t *testing.T) {
	all := Numbers(1, 12)
	t.Setenv("TEST_FULL", "1")
	for name, tc := range map[string]struct {
		turns  string
		choose func() []int
		seeds  int
	}{
		"a series":       {"5", func() []int { return InTurn(t, all) }, 5},
		"no turns":       {"", func() []int { return InTurn(t, all) }, 1},
		"a small sample": {"5", func() []int { return Of(t, 97, all) }, 5},
		"a large sample": {"5", func() []int { return Of(t, 3, all) }, 3},
	} {
		t.Setenv("TEST_TURNS", tc.turns)
		var taken []int
		for seed := range tc.seeds {
			t.Setenv("TEST_SEED", strconv.Itoa(1003+seed))
			taken = append(taken, tc.choose()...)
		}
		if slices.Sort(taken); !slices.Equal(taken, all) {
			t.Errorf("%s: %d consecutive seeds select %v", name, tc.seeds, taken)
		}
	}
}
