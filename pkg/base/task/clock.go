package task

import (
	"context"
	"sync"
	"time"
)

// clock only runs while no question is open.
type clock struct {
	mu      sync.Mutex
	open    int // questions
	elapsed time.Duration
	read    time.Time // when elapsed was updated
}

// update changes the number of open questions, and returns the time of the clock.
func (c *clock) update(questions int) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.open == 0 {
		c.elapsed += now.Sub(c.read)
	}
	c.read = now
	c.open += questions
	return c.elapsed
}

type clockKey struct{}

// WithPromptClock returns a context with a new clock, for a command that can ask questions.
func WithPromptClock(ctx context.Context) context.Context {
	return context.WithValue(ctx, clockKey{}, &clock{read: time.Now()})
}

// PauseClock pauses the time limits of the command until end is called.
func PauseClock(ctx context.Context) (end func()) {
	c, hasClock := ctx.Value(clockKey{}).(*clock)
	if !hasClock {
		return func() {}
	}
	c.update(1)
	return func() { c.update(-1) }
}

// WithTimeout is like context.WithTimeout, but its error at the limit may be context.Canceled.
func WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	c, hasClock := ctx.Value(clockKey{}).(*clock)
	if !hasClock {
		return context.WithTimeout(ctx, limit)
	}

	ctx, cancel := context.WithCancel(ctx)
	end := c.update(0) + limit
	go func() {
		defer cancel()
		for left := limit; left > 0; left = end - c.update(0) {
			if !Wait(ctx, max(left, 10*time.Millisecond)) {
				return
			}
		}
	}()
	return ctx, cancel
}
