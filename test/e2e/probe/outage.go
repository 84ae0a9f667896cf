package probe

import (
	"slices"
	"time"
)

// Outage returns for how long several API servers were not ready since a time: none is the time in which no
// server was ready, some the time in which at least one was not. Short interruptions of such a time are
// included, like in Downtime.
func Outage(since time.Time, servers ...*Readiness) (none, some time.Duration) {
	var noneIs, someIs window
	for _, m := range moments(since, servers) {
		noneIs.add(m.at, m.none)
		someIs.add(m.at, m.some)
	}
	return noneIs.length(), someIs.length()
}

// AllReady returns the time from which all of several API servers have been ready. It is the zero time if they were
// ready all the time.
func AllReady(since time.Time, servers ...*Readiness) time.Time {
	var some window
	for _, m := range moments(since, servers) {
		some.add(m.at, m.some)
	}
	return some.until
}

// Gap is a time in which none of several API servers was ready.
type Gap struct {
	From   time.Time
	Length time.Duration
}

// Gaps returns the gaps since a time that have already ended. Outage reports them as a single time,
// including the interruptions between them.
func Gaps(since time.Time, servers ...*Readiness) (gaps []Gap) {
	var from time.Time
	for _, m := range moments(since, servers) {
		switch {
		case m.none && from.IsZero():
			from = m.at
		case !m.none && !from.IsZero():
			gaps = append(gaps, Gap{from, m.at.Sub(from)})
			from = time.Time{}
		}
	}
	return gaps
}

// moment is the state of all servers when one of them has answered.
type moment struct {
	at         time.Time
	none, some bool // no server is ready; at least one server is not ready
}

// moments returns the answers of all servers since a time, in order.
func moments(since time.Time, servers []*Readiness) []moment {
	type change struct {
		answer
		server int
	}
	var all []change
	for i, r := range servers {
		r.mu.Lock()
		for _, a := range r.answers[r.from(since):] {
			all = append(all, change{a, i})
		}
		r.mu.Unlock()
	}
	slices.SortStableFunc(all, func(a, b change) int { return a.at.Compare(b.at) })
	down := make([]bool, len(servers))
	var moments []moment
	for _, c := range all {
		down[c.server] = !c.ready
		moments = append(moments, moment{c.at, !slices.Contains(down, false), slices.Contains(down, true)})
	}
	return moments
}

// window is the time from when a condition first became true until it last became false.
type window struct {
	from, until time.Time
	holds       bool
}

func (w *window) add(at time.Time, holds bool) {
	if holds && w.from.IsZero() {
		w.from = at
	}
	if holds || w.holds {
		w.until = at
	}
	w.holds = holds
}

func (w *window) length() time.Duration { return w.until.Sub(w.from) }
