package kubediff

import (
	"slices"
	"strings"
	"testing"
)

// TestDifferentSizes checks that a change is found by the values, and by their sizes alone.
func TestDifferentSizes(t *testing.T) {
	t.Parallel()
	for _, more := range []int{maxOverhead, maxOverhead + 1} {
		a, b := newMemory(), newMemory()
		a.records["/calico/a"] = record{1, 1, "x"}
		b.records["/calico/a"] = record{1, 2, strings.Repeat("x", 1+more)}
		if got := changes(t, a, b, Options{Foreign: true}); !slices.Equal(got, []string{"change /calico/a false 0"}) {
			t.Errorf("%d more bytes: %v", more, got)
		}
	}
}
