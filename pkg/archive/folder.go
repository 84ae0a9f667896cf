package archive

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"
)

// Line is a timeline: one history of a cluster, without a restore in between. It is read from the names of
// its objects, which are not authenticated. Their content is checked when it is read.
type Line struct {
	Name       string
	Began      time.Time
	Bases      []*Folder // complete bases, sorted by revision
	Unfinished []*Folder // bases that an archiver is writing, or did not complete before it was killed

	continued   bool  // another timeline follows this one
	stillNewest bool  // the timeline that follows has no base yet
	bridged     bool  // bridge was called
	nextErr     error // why the object that names the following timeline could not be read

	prunings map[string]pruning // by the name of the folder; nil if they were not read
}

// Folder is a base snapshot and the changes that follow it.
type Folder struct {
	Line     string
	Name     string
	Revision int64
	Taken    time.Time
	Changes  []Piece // sorted by revision
	Size     int64   // size of all objects in bytes

	thinned   bool   // prune has given up its changes, and keeps its snapshot
	compacted int64  // first revision in the history that the snapshot contains; 0 if Survey has not read it
	follows   string // Base.Follows, if Survey has read it

	contents
}

// contents is what the last list of a folder has shown, and what Survey has found in these objects.
type contents struct {
	listed   extent
	complete bool // it has a snapshot and the description, which is written last; assumed until it is listed
	segments int  // number of listed segments, including those that are not in Changes

	snapshot, description        int64     // their sizes in bytes; 0 if they are missing
	snapshotWritten, baseWritten time.Time // when they were stored, by the clock of the store

	snapshotIntact bool // the snapshot was read, and has the digest in its description

	examined  bool
	described *Base   // the description, if it is authentic
	lost      []Piece // damaged changes
	unread    int     // number of objects that were not read
}

// extent is how much of a folder was listed.
type extent int8

const (
	whole    extent = iota
	onlyEnd         // Changes has the last segments, or none
	onlyName        // nothing
)

// Partial reports whether Changes may lack earlier segments, because they were not listed. The folder is then
// assumed to have them, and Size is not exact.
func (f *Folder) Partial() bool { return f.listed != whole }

// start returns the revision that the first segment in Changes must continue.
func (f *Folder) start() int64 {
	if f.Partial() && len(f.Changes) > 0 {
		return max(f.Revision, f.Changes[0].From)
	}
	return f.Revision
}

// precedes reports whether the base was taken before a moment, or at it.
func (f *Folder) precedes(m Moment) bool {
	byRevision := m.Revision <= 0 || f.Revision <= m.Revision
	byTime := m.Time.IsZero() || !f.Taken.After(m.Time)
	return byRevision && byTime
}

// Piece is a segment: an object with changes. It is read from the object's name.
type Piece struct {
	Name     string
	From, To int64     // the last revision before the changes, and the last one of them
	Until    time.Time // the cluster made no other changes until then
	Size     int64     // in bytes

	written time.Time // when it was stored, by the clock of the store
	folder  *Folder   // that contains it; nil: the one with this Piece in its Changes
}

// step returns the Step for one of the folder's Changes.
func (f *Folder) step(p *Piece) Step { return Step{cmp.Or(p.folder, f), p} }

func (f *Folder) path(name string) string { return f.Line + "/" + f.Name + "/" + name }

// separate moves the bases that are not complete to Unfinished.
func (l *Line) separate() { l.separateIf(func(f *Folder) bool { return !f.complete }) }

func (l *Line) separateIf(unfinished func(*Folder) bool) {
	all := l.Bases
	l.Bases = nil
	for _, f := range all {
		if !unfinished(f) {
			l.Bases = append(l.Bases, f)
		} else {
			l.Unfinished = append(l.Unfinished, f)
		}
	}
	slices.SortFunc(l.Unfinished, func(a, b *Folder) int { return strings.Compare(a.Name, b.Name) })
}

// Reach returns the last revision that can be restored without a gap in the changes, and the time until
// which the cluster made no other changes.
func (f *Folder) Reach() (revision int64, until time.Time) { return f.reachUntil(time.Time{}) }

// reachUntil is Reach without the segments that end after t, unless t is zero.
func (f *Folder) reachUntil(t time.Time) (revision int64, until time.Time) {
	at, until := f.start(), f.Taken
	for _, p := range f.Changes {
		if p.From > at {
			break
		}
		if p.To >= at && (t.IsZero() || !p.Until.After(t)) {
			at, until = p.To, later(until, p.Until)
		}
	}
	return at, until
}

// reachAt returns the revision up to which the folder may have the changes that were made until t. If the
// folder also covers later times, it has all of them: then reachAt returns MaxInt64, because no other folder
// can have more. If t is zero, reachAt returns the revision of Reach.
func (f *Folder) reachAt(t time.Time) int64 {
	revision, until := f.Reach()
	if !t.IsZero() && until.After(t) {
		return math.MaxInt64
	}
	return revision
}

// steps returns the segments to read after revision at, in order, up to the first gap. Where several
// overlap, steps takes the one with the latest revision.
func (f *Folder) steps(at int64) (steps []Step) {
	var best *Piece
	for i := range f.Changes {
		p := &f.Changes[i]
		if p.From > at && best != nil {
			steps = append(steps, f.step(best))
			at, best = best.To, nil
		}
		if p.From > at {
			return steps
		}
		if p.To > at && (best == nil || p.To > best.To) {
			best = p
		}
	}
	if best != nil {
		steps = append(steps, f.step(best))
	}
	return steps
}

// beyond returns the first segment that begins after revision at, or nil.
func (f *Folder) beyond(at int64) *Piece {
	i := slices.IndexFunc(f.Changes, func(p Piece) bool { return p.From > at })
	if i < 0 {
		return nil
	}
	return &f.Changes[i]
}

// Gap is a range of missing revisions. From is the first of them, and To the last.
type Gap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// Gaps returns the revisions that are missing between existing changes.
func (f *Folder) Gaps() (gaps []Gap) {
	at := f.start()
	for _, p := range f.Changes {
		if p.From > at {
			gaps = append(gaps, Gap{at + 1, p.From})
		}
		at = max(at, p.To)
	}
	return gaps
}

// begin returns the first revision that can be restored from the snapshot.
func (f *Folder) begin() int64 {
	if f.compacted > 0 {
		return min(f.compacted, f.Revision)
	}
	return f.Revision
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Ends returns when and at which revision the timeline begins and ends.
func (l *Line) Ends() (first, last time.Time, from, to int64) {
	first, from = l.Bases[0].Taken, l.Bases[0].Revision
	for _, f := range l.Bases {
		rev, until := f.Reach()
		to, last = max(to, rev), later(last, until)
	}
	return first, last, from, to
}

// Highest returns the highest revision in all timelines.
func Highest(lines []*Line) (highest int64) {
	for _, l := range lines {
		_, _, _, to := l.Ends()
		highest = max(highest, to)
	}
	return highest
}
