package runid

import (
	"testing"
	"time"
)

func TestTime(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 27, 0, 30, 5, 0, time.FixedZone("CET", 3600))
	id := New(now, "a-b")
	if id != "20261226T233005Z-a-b" || !Time(id).Equal(now) {
		t.Errorf("%s has the time %v, want %v", id, Time(id), now)
	}
	for _, text := range []string{"", "-", "lock", "20261326T233005Z-ab"} {
		if made := Time(text); !made.IsZero() {
			t.Errorf("%q has the time %v", text, made)
		}
	}
}
