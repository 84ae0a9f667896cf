package archive

import (
	"testing"
	"time"
)

// TestTallyBelowZero deletes keys that the tally has never counted, because they had a lease in the base. That must
// not make the loss of a few keys look larger.
func TestTallyBelowZero(t *testing.T) {
	t.Parallel()
	for keys, want := range map[int64]bool{5: false, 9: true} {
		counted := newTally(&Base{Keys: &keys, Leased: 4})
		counted.add(2, time.Time{}, turnover{lost: keys + 4})
		if got := counted.lost(counted.now.keys); got != want {
			t.Errorf("all of %d keys are deleted: lost is %t", keys, got)
		}
	}
}
