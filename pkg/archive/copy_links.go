package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// link is an object that names the timeline after another one.
type link struct {
	after, line string // names of the timelines; after is "" for the first one
	object      []byte
}

func (l link) origin() *Origin {
	if l.after == "" {
		return nil
	}
	return &Origin{Line: l.after}
}

// readLinks reads the links that the destination lacks. An archiver stores a link before the description of the
// base, so this finds the links to all bases that selectFolders has found.
func (c *copyPlan) readLinks(ctx context.Context) error {
	var wanted []link
	if _, err := c.to.readNext(ctx, nil); errors.Is(err, bucket.ErrNotFound) {
		wanted = append(wanted, link{})
	} else if err != nil && !isDamage(err) {
		return err
	}
	for _, l := range c.lines {
		if !l.to.continued {
			wanted = append(wanted, link{after: l.from.Name})
		}
	}

	var mu sync.Mutex
	return each(ctx, wanted, func(ctx context.Context, l link) error {
		object, reader, err := c.fetchDescription(ctx, nextAfter(l.origin()))
		var b Base
		if err == nil {
			b, err = reader.readNext(ctx, l.origin())
		}

		switch {
		case err == nil:
			mu.Lock()
			defer mu.Unlock()
			c.links = append(c.links, link{l.after, b.Line, object})
		case errors.Is(err, bucket.ErrNotFound):
		case isDamage(err):
			c.defects.add(nextAfter(l.origin()), err)
		default:
			return err
		}
		return nil
	})
}

// linkTo returns the index of a link that names a timeline, or -1.
func (c *copyPlan) linkTo(line string) int {
	return slices.IndexFunc(c.links, func(l link) bool { return l.line == line })
}

// storeLinks stores the links that lead to a timeline, which has an object in the destination. It begins with the last
// one, so that no link names a timeline without objects.
func (c *copier) storeLinks(ctx context.Context, line string) error {
	for i := c.linkTo(line); i >= 0; i = c.linkTo(line) {
		l := c.links[i]
		c.links = slices.Delete(c.links, i, i+1)
		if err := c.storeBytes(ctx, nextAfter(l.origin()), l.object); err != nil {
			return withName(nextAfter(l.origin()), err)
		}

		if before := c.line(l.after); before != nil {
			before.linked = true
		}
		if err := c.storeLinks(ctx, l.after); err != nil {
			return err
		}
	}
	return nil
}

// checkSameArchive returns ErrOtherArchive unless the destination is empty, or was copied from this archive. If the
// destination has extra timelines, both sides must share a timeline, and their readable links must agree.
func (c *copyPlan) checkSameArchive(ctx context.Context) error {
	shared := where(c.toLines, func(l *Line) bool { return c.line(l.Name) != nil })
	from := c.from.Bucket.URL()
	to := c.to.Bucket.URL()
	switch {
	case len(shared) == len(c.toLines): // the source has every timeline of the destination
		return nil
	case len(shared) == 0:
		return hint.New(fmt.Errorf("%s contains %w: it has no timeline in common with %s", to, ErrOtherArchive, from),
			"copy to an empty location. If the source was emptied and begun again, keep this copy: it has the earlier history")
	}

	for _, l := range c.lines {
		if !l.from.continued || !l.to.continued {
			continue
		}
		fromNext, fromErr := c.from.readNext(ctx, &Origin{Line: l.from.Name})
		toNext, toErr := c.to.readNext(ctx, &Origin{Line: l.from.Name})
		for _, err := range []error{fromErr, toErr} {
			if err != nil && !isDamage(err) {
				return err
			}
		}

		if fromErr == nil && toErr == nil && fromNext.Line != toNext.Line {
			return c.errDiverged("its timeline %s continues with %s, but in %s with %s",
				l.from.Name, toNext.Line, from, fromNext.Line)
		}
	}
	return nil
}
