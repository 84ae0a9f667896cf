package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// A restore from a copy must not get an older state than the source had when the copy began. The functions here
// refuse a destination with another newest timeline, and compare the ends of both sides afterward.

// lineEnd is the newest state that readers find in a timeline. It is zero if there is no base.
type lineEnd struct {
	folder   string
	revision int64
	until    time.Time
}

// unlistedBases returns a timeline with the bases of l, as they were before they were listed.
func (l *Line) unlistedBases() *Line {
	other := &Line{Name: l.Name, late: l.late}
	for _, f := range l.Bases {
		other.Bases = append(other.Bases, l.unlisted(f.Name))
	}
	slices.SortFunc(other.Bases, byName)
	return other
}

// endOf finds the end of a timeline among the bases of l, which it does not change.
func (s lister) endOf(ctx context.Context, l *Line) (lineEnd, error) {
	listed := l.unlistedBases()
	if err := s.ends(ctx, []*Line{listed}); err != nil {
		return lineEnd{}, err
	}
	if len(listed.Bases) == 0 {
		return lineEnd{}, nil
	}
	f := listed.base(Moment{})
	revision, until := f.Reach()
	return lineEnd{f.Name, revision, until}, nil
}

// readEnds finds the end of the newest timeline of the source. If all are continued, that is the last one with a base.
func (c *copyPlan) readEnds(ctx context.Context) error {
	newest := slices.DeleteFunc(slices.Clone(c.lines), func(l *linePair) bool { return !l.from.isOpen() })
	for _, l := range slices.Backward(c.lines) {
		if len(newest) == 0 && len(l.from.Bases) > 0 {
			newest = append(newest, l)
		}
	}
	c.newest = newest
	return each(ctx, newest, func(ctx context.Context, l *linePair) (err error) {
		l.end, err = c.from.lister().endOf(ctx, l.from)
		return err
	})
}

// extraNewest returns an open timeline that only the destination has, or nil.
func (c *copyPlan) extraNewest() *Line {
	if i := slices.IndexFunc(c.toLines, func(l *Line) bool { return l.isOpen() && c.line(l.Name) == nil }); i >= 0 {
		return c.toLines[i]
	}
	return nil
}

// checkSameNewest returns ErrOtherArchive if a timeline of the destination would hide the newest state of the source.
func (c *copyPlan) checkSameNewest(ctx context.Context) error {
	extra := c.extraNewest()
	for _, l := range c.newest {
		switch {
		case l.to.continued:
			if err := c.checkAhead(ctx, l); err != nil {
				return err
			}
		case extra != nil:
			return c.errDiverged("its newest timeline is %s, but %s ends with %s", extra.Name, c.from.Bucket.URL(), l.from.Name)
		}
	}
	return nil
}

// checkAhead checks the last timeline of the source if the destination continues it. That is valid if the source has
// ended before, as an offline copy has from which the user fills a hole in the archive.
func (c *copyPlan) checkAhead(ctx context.Context, l *linePair) error {
	origin := &Origin{Line: l.from.Name}
	next, err := c.to.readNext(ctx, origin)
	if isDamage(err) {
		return c.errDiverged("its timeline %s is continued, but %s is damaged", origin.Line, nextAfter(origin))
	} else if err != nil {
		return err
	}

	if same, err := c.from.readNext(ctx, origin); err == nil && same.Line == next.Line {
		return nil // both sides have the same link
	} else if err != nil && !isDamage(err) {
		return err
	}
	if c.line(next.Line) != nil {
		return nil // the source has only lost the link
	}

	exists := slices.ContainsFunc(c.toLines, func(l *Line) bool { return l.Name == next.Line })
	ended := !l.from.continued && l.end.revision <= next.Continues.Revision &&
		!l.end.until.After(later(next.Taken, next.Until))
	if exists && ended {
		return nil
	}
	return c.errDiverged("its timeline %s continues with %s, but is the newest one in %s, up to revision %d",
		origin.Line, next.Line, c.from.Bucket.URL(), l.end.revision)
}

// errDiverged returns ErrOtherArchive for a destination to which an archiver has written.
func (c *copyPlan) errDiverged(format string, args ...any) error {
	err := fmt.Errorf("%s has become %w: %s", c.to.Bucket.URL(), ErrOtherArchive, fmt.Sprintf(format, args...))
	return hint.New(err, "archivers have written to both: copy to an empty location")
}

// compareEnds sets the end in the result to the state that readers of the destination find, and adds a defect if the
// source had a later one.
func (c *copier) compareEnds(ctx context.Context) error {
	for _, l := range c.newest {
		if l.to.continued {
			continue
		}

		end, err := c.noteEnd(ctx, l.to)
		if err != nil {
			return err
		}
		if end.revision < l.end.revision && !c.defects.explain(l.to.Name+"/"+l.end.folder) {
			c.defects.addGap(l.to.Name, end.revision, fmt.Errorf("%w: it ends at revision %d in the copy, and at revision %d in the source",
				ErrGap, end.revision, l.end.revision))
		}

		if err := c.noteLostSuccessor(ctx, l.from); err != nil {
			return err
		}
	}

	c.noteMissingLinks()
	if extra := c.extraNewest(); extra != nil {
		_, err := c.noteEnd(ctx, extra)
		return err
	}

	for _, l := range slices.Backward(c.lines) { // if the destination lacks the newest timeline
		if c.result.Revision > 0 {
			break
		}
		if _, err := c.noteEnd(ctx, l.to); err != nil {
			return err
		}
	}
	return nil
}

// noteEnd returns the end of a timeline of the destination, and stores it in the result.
func (c *copier) noteEnd(ctx context.Context, l *Line) (lineEnd, error) {
	end, err := c.to.lister().endOf(ctx, l)
	if end.revision > 0 {
		c.result.Revision = end.revision
		c.result.Until = end.until
	}
	return end, err
}

// noteLostSuccessor adds a defect to the result if the source links l to a next timeline that has no objects. The
// destination gets no link to a missing timeline, so its readers take l for the newest one.
func (c *copier) noteLostSuccessor(ctx context.Context, l *Line) error {
	i := slices.IndexFunc(c.links, func(k link) bool { return k.after == l.Name })
	if i < 0 {
		return nil
	}
	next := c.links[i].line
	names, err := listNames(ctx, c.from.Bucket, next+"/")
	if err == nil && len(names) == 0 {
		c.defects.add(next, fmt.Errorf("%w: the timeline %s, which follows %s, is missing", ErrGap, next, l.Name))
	}
	return err
}

// noteMissingLinks adds defects if readers of the destination cannot know which timeline is the newest one.
func (c *copier) noteMissingLinks() {
	open := where(c.lines, func(l *linePair) bool { return l.to.isOpen() && !l.linked })
	for _, l := range open {
		if len(open) > 1 && l != c.newest[len(c.newest)-1] {
			c.defects.add(l.to.Name+"/"+nextName, errNoLink(l.to))
		}
	}
}
