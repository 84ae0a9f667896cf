package archive

import (
	"context"
	"slices"
	"time"
)

// A restore ends a timeline, whose end may have data that no later timeline has. So a policy keeps its last base at any
// age, unless Policy.Ended is set.

// EndedLine is a timeline whose last snapshot and changes are only kept because no later timeline replaces them.
type EndedLine struct {
	Line  string    `json:"line"`
	Until time.Time `json:"until"` // its end
}

// EndedBefore returns the timelines that a restore has ended before a time, and that still have changes or a snapshot that no
// tier keeps. It needs no key.
func (a *Archive) EndedBefore(ctx context.Context, since time.Time) (ended []EndedLine, err error) {
	reader := *a
	reader.Key.ignoresSeals = true // the result only describes the archive
	c, err := readChronicle(ctx, &reader)
	if err != nil {
		return nil, err
	}

	for _, history := range c.endedHistories() {
		withBases := where(history, func(l *Line) bool { return len(l.Bases) > 0 })
		if len(withBases) == 0 {
			continue
		}
		last := withBases[len(withBases)-1]
		if last.Bases[len(last.Bases)-1].thinned {
			continue
		}

		end, err := reader.lister().endOf(ctx, last)
		if err != nil {
			return nil, err
		}
		if end.until.Before(since) {
			ended = append(ended, EndedLine{last.Name, end.until})
		}
	}
	return ended, nil
}

// endedHistories returns the histories that are known to be followed by another one with a base.
func (c chronicle) endedHistories() (ended [][]*Line) {
	all := c.histories()
	for i, history := range all {
		followed := history[len(history)-1].continued && len(basesOf(slices.Concat(all[i+1:]...))) > 0
		if followed {
			ended = append(ended, history)
		}
	}
	return ended
}

// addEnded adds the folders of a timeline to outdated, if its history has ended before the period of the policy, and the
// user has given it up. An earlier prune has only thinned the last base with that consent. The newest intact base of
// the archive takes their place.
func (p *planner) addEnded(outdated map[*Folder]*Folder, l *Line) {
	histories := p.endedHistories()
	i := slices.IndexFunc(histories, func(history []*Line) bool { return slices.Contains(history, l) })
	if i < 0 {
		return
	}
	bases := basesOf(histories[i])
	if len(bases) == 0 || (!p.policy.Ended && !bases[len(bases)-1].thinned) {
		return
	}

	isKept := func(f *Folder) bool {
		return p.keeps(f.Taken) || slices.ContainsFunc(f.Changes, func(s Piece) bool { return p.keeps(s.Until) })
	}
	intact := where(basesOf(p.lines), (*Folder).complete)
	if len(intact) == 0 || slices.ContainsFunc(foldersOf(histories[i]), isKept) {
		return
	}
	newest := intact[len(intact)-1]
	if slices.Contains(foldersOf(slices.Concat(histories...)), newest) { // all later bases are damaged
		return
	}

	for _, f := range l.folders() {
		if _, has := outdated[f]; !has && !l.isLeftEmpty(f) {
			outdated[f] = newest
		}
	}
}
