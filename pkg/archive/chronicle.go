package archive

import (
	"context"
	"iter"
	"slices"
	"sync"
)

// chronicle is the timelines of an archive in the order of their links. Their names have another order after a wrong
// clock.
type chronicle struct {
	lines  []*Line
	byName map[string]*Line
	links  map[string]Base // the first base after a timeline, by the name of that timeline, if it could be read
}

// readChronicle lists the timelines with their last bases, and reads their links.
func readChronicle(ctx context.Context, a *Archive) (chronicle, error) {
	lines, err := a.lister().list(ctx, lister.last)
	if err != nil {
		return chronicle{}, err
	}
	c := chronicle{byName: linesByName(lines), links: map[string]Base{}}
	var mu sync.Mutex
	err = each(ctx, where(lines, func(l *Line) bool { return l.continued && !l.emptied }), func(ctx context.Context, l *Line) error {
		next, err := a.readNext(ctx, &Origin{Line: l.Name})
		if isDamage(err) {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		c.links[l.Name] = next
		return err
	})
	c.lines = c.order(lines)
	return c, err
}

// order sorts timelines by their links. The chain with the newest timeline comes last. Where links
// were not read, the names decide.
func (c chronicle) order(lines []*Line) (ordered []*Line) {
	linked := map[string]bool{}
	placed := map[*Line]bool{}
	for _, next := range c.links {
		linked[next.Line] = true
	}
	var newest []*Line
	for _, first := range append(where(lines, func(l *Line) bool { return !linked[l.Name] }), lines...) {
		var chain []*Line
		for l := first; l != nil && !placed[l]; l = c.byName[c.links[l.Name].Line] {
			chain = append(chain, l)
			placed[l] = true
		}
		if n := len(chain); n > 0 && !chain[n-1].continued && len(basesOf(chain)) > 0 {
			newest = append(newest, chain...)
		} else {
			ordered = append(ordered, chain...)
		}
	}
	return append(ordered, newest...)
}

// endedByCompaction reports whether the timeline after l has the same history.
func (c chronicle) endedByCompaction(l *Line) bool {
	origin := c.links[l.Name].Continues
	return l.emptied || origin != nil && origin.Why == Forgotten
}

// isFollowed reports whether a timeline that began after l has folders.
func (c chronicle) isFollowed(l *Line) bool {
	return slices.ContainsFunc(c.lines, func(other *Line) bool { return other.Name > l.Name && len(other.Bases)+len(other.Unfinished) > 0 })
}

// withLaterBases yields each timeline with its bases, followed by those of the later timelines with the same history.
func (c chronicle) withLaterBases() iter.Seq2[*Line, []*Folder] {
	goesOn := func(l *Line) bool {
		n := len(l.Bases)
		overtaken := n == 0 && !l.continued && len(l.prunings) == 0 // it was never a part of the chain
		return l.emptied || overtaken || c.endedByCompaction(l) && c.byName[c.links[l.Name].Line] != nil ||
			l.continued && c.links[l.Name].Continues == nil && n > 0 && l.Bases[n-1].thinned // it was replaced before
	}
	return func(yield func(*Line, []*Folder) bool) {
		for rest := c.lines; len(rest) > 0; {
			n := 1
			for n < len(rest) && goesOn(rest[n-1]) {
				n++
			}
			bases := basesOf(rest[:n])
			for _, l := range rest[:n] {
				if !yield(l, bases) {
					return
				}
				bases = bases[len(l.Bases):]
			}
			rest = rest[n:]
		}
	}
}
