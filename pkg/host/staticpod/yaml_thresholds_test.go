package staticpod

import (
	"errors"
	"strings"
	"testing"
)

func TestLargeDocument(t *testing.T) {
	t.Parallel()
	for size, want := range map[int]error{maxSize: nil, maxSize + 1: ErrSyntax} {
		if _, err := ParseDocument([]byte("a: " + strings.Repeat("x", size-3))); !errors.Is(err, want) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
