package archive

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// keepOneNewest makes sure that a destination with one newest timeline does not get a second one, because readers would
// then refuse its newest state. It replaces the links that the source has lost. If that is impossible, it returns
// ErrOtherArchive.
func (c *copyPlan) keepOneNewest(ctx context.Context) error {
	if len(where(c.toLines, (*Line).isOpen)) != 1 || len(c.openAfterwards()) < 2 {
		return nil
	}
	if err := c.replaceLinks(ctx); err != nil {
		return err
	}

	open := c.openAfterwards()
	if len(open) < 2 {
		return nil
	}
	from := c.from.Bucket.URL()
	err := fmt.Errorf("nothing was copied: %s has become %w: its timeline %s does not follow %s, so %s would have two newest timelines",
		from, ErrOtherArchive, open[len(open)-1], open[0], c.to.Bucket.URL())
	return hint.New(err, "if the source was emptied and begun again, keep this copy, which has the earlier history, and copy to an empty location. To check the source: %s",
		hint.Either(hint.Archive("status", from), hint.SnapshotX("verify", from)))
}

// openAfterwards returns the sorted names of the timelines that have a base and no successor in the destination after the copy.
func (c *copyPlan) openAfterwards() (names []string) {
	hasBase := map[string]bool{}
	for _, f := range slices.Concat(basesOf(c.toLines), where(c.newFolders(), (*Folder).complete)) {
		hasBase[f.Line] = true
	}
	continued := map[string]bool{}
	for _, l := range c.toLines {
		continued[l.Name] = l.continued
	}

	// storeLinks stores a link if its timeline has a base or a link. Each round finds at least one more, or none is left.
	for range c.links {
		for _, l := range c.links {
			continued[l.after] = continued[l.after] || hasBase[l.line] || continued[l.line]
		}
	}

	for name := range hasBase {
		if !continued[name] {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// replaceLinks adds the links that are missing or damaged in the source. A link is a copy of the description of the first
// base in the timeline that it names.
func (c *copyPlan) replaceLinks(ctx context.Context) error {
	for _, l := range c.lines {
		if len(l.from.Bases) == 0 || len(l.to.Bases) > 0 || c.linkTo(l.from.Name) >= 0 {
			continue
		}

		first := l.from.Bases[0]
		object, reader, err := c.fetchDescription(ctx, first.path(baseName))
		var b Base
		if err == nil {
			b, err = reader.ReadBase(ctx, first)
		}
		if err != nil && !isDamage(err) {
			return err
		}
		if err != nil || b.Continues == nil {
			continue
		}

		before := c.line(b.Continues.Line)
		hasLink := slices.ContainsFunc(c.links, func(k link) bool { return k.after == b.Continues.Line })
		if before != nil && !before.to.continued && !hasLink {
			c.links = append(c.links, link{before.from.Name, l.from.Name, object})
			c.newest = slices.DeleteFunc(c.newest, func(newest *linePair) bool { return newest == before })
		}
	}
	return nil
}
