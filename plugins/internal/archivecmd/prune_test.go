package archivecmd

import (
	"strings"
	"testing"
)

func TestPrunedWords(t *testing.T) {
	t.Parallel()
	for want, n := range map[string]int{"delete 1 snapshot with": 1, "delete 2 snapshots with": 2} {
		if output := (Pruned{Bases: make([]PrunedBase, n)}).Words(); !strings.Contains(output, want) {
			t.Errorf("%q lacks %q", output, want)
		}
	}
}
