package archiver

import (
	"sync"
	"time"
)

// acceptAfter is how long the system clock must show a changed time before the archiver accepts it.
const acceptAfter = time.Minute

// clock returns the time of the system clock without short jumps. A wrong time is
// usually corrected soon, but all changes that are archived meanwhile would have a time in the future. A jump
// that lasts is correct: for example, the machine was suspended.
type clock struct {
	machine func() (shown time.Time, ran time.Duration) // returns the time of the system clock, and how long the process has run; the latter never jumps

	mu     sync.Mutex
	start  time.Time     // accepted time at which the process started
	ahead  time.Duration // difference between the system clock and the accepted time
	jumped time.Duration // how long the process had run when that difference changed
}

func newClock() *clock {
	begun := time.Now()
	return &clock{start: begun.Round(0), machine: func() (time.Time, time.Duration) {
		now := time.Now()
		return now.Round(0), now.Sub(begun)
	}}
}

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	shown, ran := c.machine()
	ahead := shown.Sub(c.start.Add(ran))
	if (ahead - c.ahead).Abs() > time.Second {
		c.ahead = ahead
		c.jumped = ran
	}
	if c.ahead != 0 && ran-c.jumped > acceptAfter {
		c.start = c.start.Add(ahead)
		c.ahead = 0
	}
	return c.start.Add(ran)
}
