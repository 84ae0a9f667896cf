package kubeobject

import (
	"strings"
	"testing"
)

// TestLongAnnotation checks that a text that is too long to be searched is masked.
func TestLongAnnotation(t *testing.T) {
	t.Parallel()
	for size, want := range map[int]bool{1 << 10: false, maxUnpacked + 1: true} {
		if got := isCopy(strings.Repeat("!", size), []string{"password"}); got != want {
			t.Errorf("%d bytes: %t", size, got)
		}
	}
}
