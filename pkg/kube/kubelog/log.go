package kubelog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Op is what happened to an object.
type Op string

// The operations.
const (
	Created  Op = "created"
	Changed  Op = "changed"
	Deleting Op = "deleting" // it is marked for deletion, but a finalizer or a grace period delays that
	Deleted  Op = "deleted"  // it no longer exists
)

// Change is a change of one object at one revision.
type Change struct {
	Op
	kubeobject.Path
	Made      bool   // a controller or the cluster itself has created the object
	Generated bool   // it is Made, but may come back with other content, like the Secret of an operator
	Line      string // the timeline to which Revision belongs
	Revision  int64
	Time      time.Time        // when the archiver received the change
	Manager   string           // the field manager that made the change; "" if it is not known
	Fields    []kubediff.Field // for Changed: Was is the value before the change, Will the value after it
	Message   string           // the text of an event
	UID       types.UID        // "": unknown
	Owners    []types.UID      // of the objects with which the garbage collector deletes it
	Err       error            // why the other fields are incomplete

	Object *unstructured.Unstructured // the last version, for Deleting and Deleted with Options.Lifetimes; nil: unknown
}

// Gap is a period that the archive does not cover.
type Gap struct {
	After  time.Time // zero: the archive begins after the gap
	Before time.Time
	Line   string // the timeline that begins after the gap; "": the same timeline continues
	Why    string // why a new timeline begins
}

// Visitor receives all changes and gaps, in order.
type Visitor interface {
	Change(c Change) error
	Gap(g Gap) error
	Pause() error // called when there are no more changes for now
}

// Options select the changes.
type Options struct {
	Since time.Time
	Last  time.Duration  // the length of the period, if Since is zero
	Until archive.Moment // zero: the end of the archive
	Watch bool           // wait for new changes in the archive

	Wanted func(kubeobject.Path) bool // nil: all
	Made   bool                       // include objects that controllers create, and not only the deletions of Generated ones
	Status bool                       // include changes of fields that users do not write
	All    bool                       // include objects that change all the time

	// Lifetimes selects only creations and deletions, and compares no fields. Each version with a deletion timestamp is Deleting.
	Lifetimes bool

	Secret    bool   // Change.Fields may contain the data of Secrets
	Prefix    string // --etcd-prefix of the API servers; "": determined from the keys
	Decrypter func(*kubeobject.Layout) kubeobject.Decrypter
	Progress  archive.Progress
}

// Log reads the changes of a period from an archive. The caller must close it.
type Log struct {
	Options
	Ends      time.Time // when the archive ends
	Histories int       // number of timelines in the archive
	LeftOut   int       // number of changes that Options exclude, not counting objects that are not Wanted

	archive *archive.Archive
	pause   time.Duration // interval between two requests for new changes
	parts   []*part
	layout  *kubeobject.Layout
	decoder kubeobject.Decoder
}

// part is the requested part of a stretch of a timeline.
type part struct {
	bases []*archive.Folder // of the stretch
	base  *archive.Folder   // the last base snapshot before the steps
	back  []archive.Step    // the steps between base and the requested ones
	steps []archive.Step    // the requested ones
	state *state            // the content of base; nil: not yet read

	// These are only set if the stretch begins in the requested period:
	gap   *Gap  // before the stretch
	after int64 // the last revision of the previous stretch, 0 if that belongs to another timeline
}

func newPart(s *archive.Stretch, since time.Time) *part {
	first := 0
	for first < len(s.Steps) && s.Steps[first].Until.Before(since) {
		first++
	}

	p := &part{bases: s.Bases, base: s.Bases[0], back: s.Steps[:first], steps: s.Steps[first:]}
	for _, b := range s.Bases {
		if len(p.steps) == 0 || b.Revision <= p.steps[0].From {
			p.base = b
		}
	}
	for len(p.back) > 0 && p.back[0].To <= p.base.Revision {
		p.back = p.back[1:]
	}
	return p
}

// Open determines which parts of an archive cover the requested period. It does not read their changes.
func Open(ctx context.Context, a *archive.Archive, o Options) (*Log, error) {
	lines, err := a.LinesAt(ctx, o.Until)
	if err != nil {
		return nil, err
	}

	l := &Log{Options: o, Histories: len(lines), archive: a, pause: 2 * time.Second}
	if l.Prefix != "" {
		l.setPrefix(l.Prefix)
	}
	for _, line := range lines {
		if _, last, _, _ := line.Ends(); last.After(l.Ends) {
			l.Ends = last
		}
	}

	if lines, err = l.until(ctx, lines); err != nil {
		return nil, err
	}

	if l.Since.IsZero() {
		end := l.Ends
		if l.Until.Time.Before(end) && !l.Until.Time.IsZero() {
			end = l.Until.Time
		}
		l.Since = end.Add(-l.Last)
	}

	if l.Since.After(l.Ends) && !l.Watch {
		const full = "2006-01-02 15:04:05 -07:00"
		return nil, hint.New(fmt.Errorf("%w: %s in %s", archive.ErrNotCovered, l.Since.Local().Format(full), a.Bucket.URL()),
			"it ends at %s; omit --since to see its last hour", l.Ends.Local().Format(full))
	}

	if err := a.ListPeriod(ctx, lines, l.Since, l.Until.Time); err != nil {
		return nil, err
	}
	l.parts, err = l.divide(ctx, lines, l.Since)
	return l, err
}

// until removes the timelines that begin after the requested period, and determines when the period ends.
func (l *Log) until(ctx context.Context, lines []*archive.Line) ([]*archive.Line, error) {
	if l.Until == (archive.Moment{}) {
		return lines, nil
	}

	first, _, _, _ := lines[0].Ends()
	if l.Until.Revision == 0 && !l.Until.Time.Before(first) {
		return lines, nil
	}

	folder, err := l.archive.Find(ctx, l.Until) // fails if the archive does not cover l.Until
	if err != nil {
		return nil, err
	}

	l.Until.Time = folder.Taken
	for _, p := range folder.Changes {
		if p.From < l.Until.Revision && l.Until.Revision <= p.To {
			l.Until.Time = p.Until
		}
	}

	i := slices.IndexFunc(lines, func(line *archive.Line) bool { return line.Name == folder.Line })
	return lines[:i+1], nil
}

// divide returns the parts that cover the requested period.
func (l *Log) divide(ctx context.Context, lines []*archive.Line, since time.Time) (parts []*part, err error) {
	var before time.Time
	for n, line := range lines {
		stretches := line.Stretches()
		after := int64(0)
		for i, s := range stretches {
			begin, end := s.Ends()
			newest := n == len(lines)-1 && i == len(stretches)-1
			overlaps := !end.Before(since) && (l.Until.Time.IsZero() || !begin.After(l.Until.Time))
			watched := l.Watch && newest
			if overlaps || watched {
				p := newPart(s, since)
				if !begin.Before(since) {
					p.gap = &Gap{After: before, Before: begin}
					p.after = after
				}
				if p.gap != nil && i == 0 && !before.IsZero() {
					if err := l.explain(ctx, p.gap, s.Bases[0]); err != nil {
						return nil, err
					}
				}
				parts = append(parts, p)
			}

			before = end
			after = s.Reach()
		}
	}
	return parts, nil
}

// explain adds to gap which timeline begins with the base snapshot f, and why.
func (l *Log) explain(ctx context.Context, gap *Gap, f *archive.Folder) error {
	base, err := l.archive.ReadBase(ctx, f)
	if err != nil {
		return err
	}
	gap.Line = f.Line
	if base.Continues != nil {
		gap.Why = base.Continues.Why
	}
	return nil
}

// Close deletes the temporary files.
func (l *Log) Close() {
	for _, p := range l.parts {
		p.close()
	}
}

func (p *part) close() {
	if p.state != nil {
		p.state.file.Close()
		p.state = nil
	}
}

// setPrefix sets the --etcd-prefix of the API servers.
func (l *Log) setPrefix(prefix string) {
	l.Prefix = prefix
	l.layout = kubeobject.NewLayout(prefix)
	if l.Decrypter != nil {
		l.decoder.Decrypter = l.Decrypter(l.layout)
	}
}

// Names returns the names of all kinds in the last snapshot before the end of the period. It has to read
// that snapshot. For most callers, [kubeobject.BuiltinNames] is sufficient. If it reads one, it also sets Prefix.
func (l *Log) Names(ctx context.Context) (*kubeobject.Names, error) {
	if len(l.parts) == 0 {
		return kubeobject.BuiltinNames(), nil
	}
	state, err := l.stateOf(ctx, l.parts[len(l.parts)-1])
	if err != nil {
		return nil, err
	}
	return state.index.Names()
}

// Read calls v for all changes and gaps. With Watch, it continues until ctx ends.
func (l *Log) Read(ctx context.Context, v Visitor) error {
	r, err := l.read(ctx, nil, v)
	if r != nil {
		defer func() { r.close() }()
	}
	for err == nil && l.Watch {
		var next *reader
		if next, err = l.waitForMore(ctx, r, v); next != nil {
			r = next
		}
	}
	return err
}

// read reads all parts, and returns the reader of the last one, which the caller must close. If r has
// already begun to read the first part, read continues with it.
func (l *Log) read(ctx context.Context, r *reader, v Visitor) (*reader, error) {
	for _, p := range l.parts {
		if r != nil && slices.ContainsFunc(p.bases, func(f *archive.Folder) bool { return f.Name == r.folder.Name }) {
			if err := r.follow(ctx, p.steps, v); err != nil {
				return r, err
			}
			continue
		}

		if r != nil {
			r.close()
		}
		var err error
		if r, err = l.newReader(p); err != nil {
			return nil, err
		}

		if p.gap != nil {
			if err := r.recall(ctx); err != nil {
				return r, err
			}
		}
		if p.gap != nil { // recall may have closed the gap
			if err := v.Gap(*p.gap); err != nil {
				return r, err
			}
		}

		if err := r.follow(ctx, p.steps, v); err != nil {
			return r, err
		}
	}
	return r, v.Pause()
}

// fork returns the error for changes that belong to another timeline than the changes before them.
func fork(revision int64) error {
	return fmt.Errorf("%w: it does not continue the history up to revision %d", archive.ErrForged, revision)
}
