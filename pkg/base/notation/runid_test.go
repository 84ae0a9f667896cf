package notation

import (
	"testing"
	"time"
)

func TestTimeOfRunID(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 27, 0, 30, 5, 0, time.FixedZone("CET", 3600))
	id := NewRunID(now, "a-b")
	if id != "20261226T233005Z-a-b" || !TimeOfRunID(id).Equal(now) {
		t.Errorf("%s has the time %v, want %v", id, TimeOfRunID(id), now)
	}
	for _, text := range []string{"", "-", "lock", "20261326T233005Z-ab"} {
		if made := TimeOfRunID(text); !made.IsZero() {
			t.Errorf("%q has the time %v", text, made)
		}
	}
}
