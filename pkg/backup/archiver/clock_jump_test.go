package archiver

import (
	"testing"
	"time"
)

// TestClockJumps changes the system clock by an hour while an archiver runs.
func TestClockJumps(t *testing.T) {
	t.Parallel()
	begun := time.Date(2026, 12, 18, 14, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		jumps []jump
		want  string // at 14:10
	}{
		"never":                      {nil, "14:10"},
		"ahead, and soon corrected":  {[]jump{{2 * time.Minute, time.Hour}, {150 * time.Second, 0}}, "14:10"},
		"behind, and soon corrected": {[]jump{{2 * time.Minute, -time.Hour}, {150 * time.Second, 0}}, "14:10"},
		"suspended for an hour":      {[]jump{{5 * time.Minute, time.Hour}}, "15:10"},
		"an hour ahead until now":    {[]jump{{5 * time.Minute, -time.Hour}}, "13:10"},
		"ahead, and corrected later": {[]jump{{2 * time.Minute, time.Hour}, {5 * time.Minute, 0}}, "14:10"},
		"twice, the second lasts":    {[]jump{{2 * time.Minute, time.Hour}, {150 * time.Second, -time.Hour}}, "13:10"},
		"just now":                   {[]jump{{599 * time.Second, time.Hour}}, "14:10"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var ran time.Duration
			c := &clock{start: begun, machine: func() (time.Time, time.Duration) {
				var off time.Duration
				for _, j := range tc.jumps {
					if ran >= j.at {
						off = j.off
					}
				}
				return begun.Add(ran + off), ran
			}}
			for ; ran < 10*time.Minute; ran += 10 * time.Second {
				c.now()
			}
			if got := c.now().Format("15:04"); got != tc.want {
				t.Errorf("it is %s, want %s", got, tc.want)
			}
		})
	}
}

// jump makes the system clock wrong by off from a time on.
type jump struct{ at, off time.Duration }
