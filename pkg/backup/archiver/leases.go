package archiver

import (
	"context"
	"maps"
	"sync"
	"time"
)

// leases requests the TTL of each lease, because a watch does not contain it. A lease can be revoked and
// granted again with the same ID and another TTL. So an answer is valid for one segment only. The end of a
// segment waits for the answers, but not for long.
type leases struct {
	member member
	start  func(work func()) // runs work in the background

	mu     sync.Mutex
	known  map[int64]granted
	repeat map[int64]bool // leases that occurred again after their request
	file   int            // number of the current segment
	asking int            // number of requests without an answer
	done   chan struct{}  // closed when asking becomes 0; nil: there was no request yet
	slots  chan struct{}  // limits how many requests are sent at the same time
}

// granted is the last answer for a lease ID.
type granted struct {
	seconds int64 // 0: unknown
	file    int   // segment for which the lease was requested last
}

const (
	// maxLeases is how many answers are stored before those of earlier segments are discarded. With three times as many, a
	// segment ends early.
	maxLeases = 100_000
	// maxLeaseRequests is how many requests are sent at the same time.
	maxLeaseRequests = 8
	// leaseTimeout limits a request, and how long the end of a segment waits.
	leaseTimeout = 2 * time.Second
)

func newLeases(m member, start func(func())) *leases {
	return &leases{member: m, start: start, known: map[int64]granted{}, repeat: map[int64]bool{}, slots: make(chan struct{}, maxLeaseRequests)}
}

// add requests the TTLs of leases that occur for the first time in the current segment.
func (l *leases) add(ctx context.Context, ids []int64) {
	l.mu.Lock()
	var first []int64
	for _, id := range ids {
		if was, known := l.known[id]; known && was.file == l.file {
			l.repeat[id] = true
		} else {
			first = append(first, id)
		}
	}
	l.mu.Unlock()
	l.ask(ctx, first)
}

func (l *leases) ask(ctx context.Context, ids []int64) {
	for _, id := range ids {
		l.mu.Lock()
		l.known[id] = granted{l.known[id].seconds, l.file}
		l.asking++
		if l.asking == 1 {
			l.done = make(chan struct{})
		}
		l.mu.Unlock()
		l.start(func() { l.request(ctx, id) })
	}
}

func (l *leases) request(ctx context.Context, id int64) {
	var seconds int64
	defer func() { l.answered(id, seconds) }()
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaseTimeout)
	defer cancel()
	seconds, _ = l.member.granted(ctx, id) // if this fails, the last known TTL stays valid
}

// answered stores an answer. If seconds is 0, the lease has ended or there was no answer: then the last known
// TTL stays valid.
func (l *leases) answered(id, seconds int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if was := l.known[id]; seconds > 0 {
		l.known[id] = granted{seconds, was.file}
	}
	l.asking--
	if l.asking == 0 {
		close(l.done)
	}
}

// full reports whether the segment must end early, because the size of its header is limited.
func (l *leases) full() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.known) >= 3*maxLeases
}

// finishFile ends a segment. It requests again the leases that occurred after their request, and waits for
// all answers.
func (l *leases) finishFile(ctx context.Context) {
	l.mu.Lock()
	var repeat []int64
	for id := range l.repeat {
		repeat = append(repeat, id)
	}

	clear(l.repeat)
	if len(l.known) >= maxLeases {
		maps.DeleteFunc(l.known, func(_ int64, g granted) bool { return g.file < l.file })
	}
	l.file++
	l.mu.Unlock()

	l.ask(ctx, repeat)

	l.mu.Lock()
	done := l.done
	l.mu.Unlock()
	if done == nil {
		return
	}

	select {
	case <-done:
	case <-time.After(leaseTimeout):
	}
}

// granted returns the TTL of a lease in seconds, or 0 if it is unknown.
func (l *leases) granted(id int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.known[id].seconds
}
