package schema

import (
	"strings"
	"testing"
)

// A plan prints the second line of a note as a command, so a key must not begin one.
func TestDetailsQuoteKeys(t *testing.T) {
	keys := LostKeys{2, []string{"/plain", "/a\nreboot"}}
	lines := (&Loss{Missing: keys, Stale: keys, Revived: keys}).Details()
	if strings.Count(strings.Join(lines, " "), `: /plain, "/a\nreboot"`) != 3 {
		t.Errorf("%q", lines)
	}
}

func TestShortLoss(t *testing.T) {
	for _, n := range []int{maxStored, maxStored + 1} {
		loss := Loss{Stale: LostKeys{n, make([]string, n)}}
		for i := range int64(n) {
			loss.Revisions = append(loss.Revisions, LostRevisions{2 * i, 2 * i})
		}
		short := loss.Short()
		if len(short.Revisions) != maxStored || short.Revisions[maxStored-1].To != loss.Revisions[n-1].To {
			t.Errorf("%d ranges end with %v", n, short.Revisions[maxStored-1:])
		}
		if short.Stale.Count != n || len(short.Stale.Names) != maxStored || len(loss.Stale.Names) != n {
			t.Errorf("%d of %d names, counted as %d", len(short.Stale.Names), n, short.Stale.Count)
		}
	}
}
