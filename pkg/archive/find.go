package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
)

// Find returns the base from which to rebuild the state at a moment. If two timelines cover the moment, it
// returns ErrAmbiguous with the URLs of both.
func (a *Archive) Find(ctx context.Context, m Moment) (*Folder, error) {
	lines, err := a.LinesAt(ctx, m)
	if err != nil {
		return nil, err
	}
	return a.find(ctx, lines, m)
}

// find is Find in the result of LinesAt. That has only the ends of the timelines that were over before the moment.
func (a *Archive) find(ctx context.Context, lines []*Line, m Moment) (*Folder, error) {
	f, err := a.choose(ctx, lines, m)
	if err != nil || !f.Partial() || !f.precedes(m) {
		return f, err
	}
	l := lineOf(lines, f)
	if err := a.listAt(ctx, l, m); err != nil {
		return nil, err
	}
	if l.bridged {
		l.bridged = false
		l.bridge()
	}
	return a.choose(ctx, lines, m)
}

func lineOf(lines []*Line, f *Folder) *Line {
	return lines[slices.IndexFunc(lines, func(l *Line) bool { return l.Name == f.Line })]
}

// choose selects the base for a moment by what was listed.
func (a *Archive) choose(ctx context.Context, lines []*Line, m Moment) (*Folder, error) {
	if m.Revision > 0 {
		return a.findRevision(ctx, lines, m)
	}
	matches := slices.DeleteFunc(slices.Clone(lines), func(l *Line) bool { return m == Moment{} || !l.covers(m.Time) })
	if len(matches) == 0 {
		before := lastBefore(lines, m.Time)
		if m != (Moment{}) && before == nil { // all timelines began later
			return nil, a.notCovered(lines, m)
		}
		newest, err := a.newest(lines, m)
		if err != nil {
			return nil, err
		}
		if _, last, _, _ := newest.Ends(); m == (Moment{}) || m.Time.After(last) {
			return newest.base(m), nil
		}
		return before.base(m), nil
	}
	if len(matches) > 1 {
		return nil, a.ambiguous(matches, m)
	}
	return matches[0].base(m), nil
}

// findRevision searches each timeline for a base from which the changes lead to the revision. If there is
// none, the history in the snapshot of the next base may still contain it.
func (a *Archive) findRevision(ctx context.Context, lines []*Line, m Moment) (*Folder, error) {
	var found []*Folder
	var matches []*Line
	for _, l := range lines {
		f := l.base(m)
		if reach, _ := f.Reach(); f.Revision > m.Revision || reach < m.Revision {
			var err error
			if f, err = a.baseAfter(ctx, l, m); err != nil {
				return nil, err
			} else if f == nil {
				continue
			}
			b, err := a.ReadBase(ctx, f)
			if err != nil {
				return nil, err
			}
			if b.Compacted > m.Revision {
				continue
			}
		}
		found, matches = append(found, f), append(matches, l)
	}
	switch len(found) {
	case 0:
		return nil, cmp.Or(a.holeError(ctx, lines, m), a.notCovered(lines, m))
	case 1:
		return found[0], nil
	}
	return nil, a.ambiguous(matches, m)
}

// newest returns the timeline that no other one continues. It does not compare times, because clocks can be
// wrong.
func (a *Archive) newest(lines []*Line, m Moment) (*Line, error) {
	open := slices.DeleteFunc(slices.Clone(lines), func(l *Line) bool { return l.continued && !l.stillNewest && a.Line == "" })
	switch len(open) {
	case 0:
		last := lines[len(lines)-1]
		if last.nextErr != nil {
			return nil, last.nextErr
		}
		return nil, hint.New(fmt.Errorf("%w: the timeline after %s is missing from %s", ErrForged, last.Name, a.Bucket.URL()),
			"the last state before it is %s", hint.Path(a.momentURL(last.Name, m)))
	case 1:
		return open[0], nil
	}
	return nil, a.ambiguous(open, m)
}

// lastBefore returns the last timeline that ended before t, or nil.
func lastBefore(lines []*Line, t time.Time) (before *Line) {
	var ended time.Time
	for _, l := range lines {
		if _, last, _, _ := l.Ends(); last.Before(t) && last.After(ended) {
			before, ended = l, last
		}
	}
	return before
}

// firstAfter returns when the first timeline after t began, or zero if there is none.
func firstAfter(lines []*Line, t time.Time) (began time.Time) {
	for _, l := range lines {
		if first, _, _, _ := l.Ends(); first.After(t) && (began.IsZero() || first.Before(began)) {
			began = first
		}
	}
	return began
}

// covers reports whether t lies between the beginning and the end of the timeline.
func (l *Line) covers(t time.Time) bool {
	first, last, _, _ := l.Ends()
	return !t.Before(first) && !t.After(last)
}

// offers reports whether a moment lies between the beginning and the end of the timeline, and not in a lost period.
func (l *Line) offers(m Moment) bool {
	_, _, from, to := l.Ends()
	hasRevision := m.Revision >= from && m.Revision <= to
	coversTime := !m.Time.IsZero() && l.covers(m.Time)
	return hasRevision || coversTime &&
		!slices.ContainsFunc(l.LostPeriods(), func(p [2]time.Time) bool { return m.Time.After(p[0]) && m.Time.Before(p[1]) })
}

// base returns the base whose changes lead farthest toward a moment, and the latest of several. That need
// not be the latest base before it: after a new base, the first changes may not be stored yet.
func (l *Line) base(m Moment) *Folder {
	if best := l.beyond(m, 0, nil); best != nil {
		return best
	}
	return l.Bases[0]
}

// beyond returns the base that may lead to the latest state after revision, up to a moment. It ignores the
// bases in tried, and returns nil if there is no other.
func (l *Line) beyond(m Moment, revision int64, tried []*Folder) (best *Folder) {
	for _, f := range l.Bases {
		if !f.precedes(m) || slices.Contains(tried, f) {
			continue
		}
		reach := f.reachAt(m.Time)
		if m.Revision > 0 {
			reach = min(reach, m.Revision)
		}
		if reach > revision || best != nil && reach == revision {
			best, revision = f, reach
		}
	}
	return best
}

// momentURL returns the URL with which a user selects a moment of one timeline.
func (a *Archive) momentURL(line string, m Moment) string {
	url := strings.TrimSuffix(a.Bucket.URL(), "/") + "/" + line
	if m != (Moment{}) {
		url += "@" + m.String()
	}
	return url
}

func (a *Archive) notCovered(lines []*Line, m Moment) error {
	first, last, from, to := lines[0].Ends()
	for _, l := range lines[1:] {
		begun, ended, lowest, highest := l.Ends()
		if begun.Before(first) {
			first = begun
		}
		if ended.After(last) {
			last = ended
		}
		from, to = min(from, lowest), max(to, highest)
	}
	if first = first.Add(time.Second - 1); last.Before(first) { // formatTime rounds down, and the hint must only name covered times
		last = first
	}
	return hint.New(fmt.Errorf("%w: %s in %s, which has revisions %d to %d", ErrNotCovered, m, a.Bucket.URL(), from, to),
		"it covers %s to %s; see: etcdctl-snapshot-x status %s", formatTime(first), formatTime(last), hint.Path(a.Bucket.URL()))
}

func (a *Archive) ambiguous(lines []*Line, m Moment) error {
	var urls []string
	for _, l := range lines {
		_, last, _, to := l.Ends()
		urls = append(urls, fmt.Sprintf("%s (up to %s, revision %d)", hint.Path(a.momentURL(l.Name, m)), formatTime(last), to))
	}
	return hint.New(fmt.Errorf("%w: %s in %s", ErrAmbiguous, cmp.Or(m.String(), "the newest state"), a.Bucket.URL()),
		"choose one: %s", strings.Join(urls, ", or "))
}
