package archive

import (
	"context"
	"slices"
	"strings"
	"time"
)

// Plan lists the folders that a policy does not keep whole, the oldest first. Their Changes are incomplete.
type Plan struct {
	Delete []*Folder // with all their objects
	Thin   []*Folder // their changes are deleted, and their snapshots kept

	policy Policy
	lines  []*Line
	ends   map[*Folder]int64 // where the hole ends that a folder leaves
}

// Outdated returns the bases, with their changes, that are not needed to restore any moment since a time,
// and bases that were never completed. The last base of each timeline is always needed, whatever its age and
// whatever the clock shows (A5). Only an intact base replaces an earlier one.
func (a *Archive) Outdated(ctx context.Context, since time.Time) (out []*Folder, err error) {
	surveyed := *a
	lines, err := surveyed.listBefore(ctx, since, func(*Folder) {})
	if err != nil {
		return nil, err
	}
	return surveyed.plan(ctx, lines, Policy{Since: since}).Delete, nil
}

// PlanPrune is Outdated for a policy. It returns ErrEmpty if there is no archive.
func (a *Archive) PlanPrune(ctx context.Context, p Policy, progress Progress) (*Plan, error) {
	if _, err := a.lines(ctx, a.listLast); err != nil {
		return nil, err
	}
	progress = orSilent(progress)
	progress.Start("listing old objects", 0)
	defer progress.Finish()
	surveyed := *a
	lines, err := surveyed.listBefore(ctx, p.Since, func(f *Folder) {
		progress.Add(f.Size)
		f.shorten(p.Since)
		a.release(f)
	})
	if err != nil {
		return nil, err
	}
	return surveyed.plan(ctx, lines, p), nil
}

// listBefore lists and examines the folders that began until a time, a few at once, and calls done for each.
func (a *Archive) listBefore(ctx context.Context, since time.Time, done func(*Folder)) ([]*Line, error) {
	lines, err := a.list(ctx, a.listLast)
	if err != nil {
		return nil, err
	}
	old := slices.DeleteFunc(foldersOf(lines), func(f *Folder) bool { return f.Taken.After(since) })
	for len(old) > 0 {
		n := 0
		for cost := 0; n < len(old) && cost < atOnce; n++ {
			if cost++; !old[n].thinned {
				cost += atOnce/daysAtOnce - 1
			}
		}
		if err := each(ctx, old[:n], a.listWhole); err != nil {
			return nil, err
		}
		for _, l := range lines { // before damaged bases stop being complete
			l.separateIf(func(f *Folder) bool { return !f.complete && !f.examined })
		}
		if _, err := a.examineAll(ctx, lines, old[:n]); err != nil {
			return nil, err
		}
		for _, f := range old[:n] {
			done(f)
		}
		old = old[n:]
	}
	return slices.DeleteFunc(lines, func(l *Line) bool { return len(l.Bases)+len(l.Unfinished)+len(l.prunings) == 0 }), nil
}

// shorten replaces the changes that lead to since, or to a gap, by a single piece. That is enough to find outdated
// folders, and needs no memory for the segments of a year.
func (f *Folder) shorten(since time.Time) {
	reach, until := f.reachUntil(since)
	rest := slices.DeleteFunc(f.Changes, func(p Piece) bool { return p.To <= reach && !p.Until.After(until) })
	if f.Changes = nil; f.segments > 0 {
		f.Changes = append([]Piece{{From: f.Revision, To: reach, Until: until}}, rest...)
	}
}

// plan applies a policy to the result of listBefore.
func (a *Archive) plan(ctx context.Context, lines []*Line, p Policy) *Plan {
	var intact, thinned []*Folder
	for _, l := range lines {
		intact = append(intact, slices.DeleteFunc(slices.Clone(l.Bases), func(f *Folder) bool { return !f.complete || l.deleted(f) })...)
		thinned = append(thinned, slices.DeleteFunc(l.recorded(), l.deleted)...)
	}
	// A kept snapshot that is damaged stays, because the store may have a version of it. Another one stands in for it.
	keeps, kept := p.keeps(intact), p.keeps(slices.Concat(thinned, intact))
	plan := &Plan{policy: p, lines: lines, ends: map[*Folder]int64{}}
	for n, l := range lines {
		outdated := a.outdated(ctx, l, lines[n+1:], p.Since)
		for _, f := range l.missingSnapshots() { // their records end the warnings about them
			if !f.Taken.After(p.Since) && !slices.ContainsFunc(outdated, func(o *Folder) bool { return o.Name == f.Name }) {
				outdated = append(outdated, f)
			}
		}
		slices.SortFunc(outdated, func(a, b *Folder) int { return strings.Compare(a.Name, b.Name) })
		for _, f := range outdated {
			plan.ends[f] = l.holeEnd(f)
			switch {
			case !keeps[f.Name] && !kept[f.Name]:
				plan.Delete = append(plan.Delete, f)
			case !f.thinned || f.segments > 0:
				plan.Thin = append(plan.Thin, f)
			}
		}
	}
	return plan
}

// holeEnd returns the revision up to which the timeline has nothing after the changes of f are deleted.
func (l *Line) holeEnd(f *Folder) int64 {
	if to := l.prunings[f.Name].to; to > 0 {
		return to
	}
	if i := slices.IndexFunc(l.Bases, func(next *Folder) bool { return next.Name > f.Name }); i >= 0 {
		return l.Bases[i].Revision
	}
	reach, _ := f.Reach()
	return reach
}

// unfinishedTimeout is how long an archiver may take to complete a base. After that, the base is outdated.
const unfinishedTimeout = 24 * time.Hour

// outdated returns the folders of a timeline that no moment since a time needs. after are the later timelines.
func (a *Archive) outdated(ctx context.Context, l *Line, after []*Line, since time.Time) (out []*Folder) {
	after = slices.DeleteFunc(slices.Clone(after), func(l *Line) bool { return len(l.Bases)+len(l.Unfinished) == 0 })
	whollyReplaced := len(after) > 0 && a.isReplaced(ctx, l, after, since)
	replaced := func(f *Folder, by []*Folder) bool {
		return whollyReplaced || slices.ContainsFunc(by, func(later *Folder) bool { return later.complete && f.replacedBy(later, since) })
	}
	for _, f := range l.Unfinished {
		if l.deleted(f) && !f.Partial() && f.Size == 0 && f.segments == 0 {
			continue // SeaweedFS and MinIO keep listing a folder that prune has emptied
		}
		// If only the description is lost, an earlier base leads to the changes.
		ownsChanges := len(f.Changes) > 0 && !replaced(f, l.Bases)
		needed := ownsChanges && (len(l.Bases) > 0 || len(after) == 0)
		expired := f.Taken.Before(since.Add(-unfinishedTimeout)) || l.deleted(f) && !f.Taken.After(since)
		if expired && !needed {
			out = append(out, f)
		}
	}
	for i, f := range l.Bases {
		if replaced(f, l.Bases[i+1:]) {
			out = append(out, f)
		}
	}
	return out
}

// replacedBy reports whether a later base leads to every state since a time to which f leads. The snapshot
// of a later base alone does not: another archiver may still store changes after f, and some changes after
// the later base may have been received only after that time.
func (f *Folder) replacedBy(later *Folder, since time.Time) bool {
	if later.Taken.After(since) || later.Taken.Before(f.Taken) {
		return false
	}
	known, _ := later.reachUntil(since)
	return !slices.ContainsFunc(slices.Concat(f.Changes, f.lost), func(p Piece) bool { return p.To > known || p.Until.After(since) })
}

// Forgotten is the reason in an Origin if the new timeline has the same history as the one before. Only the
// changes in between are missing, because the cluster had compacted them before an archiver could read them.
const Forgotten = "the cluster no longer had what came after it"

// isReplaced reports whether a later timeline has the same history, and is old enough to replace l.
func (a *Archive) isReplaced(ctx context.Context, l *Line, after []*Line, since time.Time) bool {
	old := func(f *Folder) bool { return f.complete && !f.Taken.After(since) }
	if len(l.Bases) == 0 || l.Bases[len(l.Bases)-1].Taken.After(since) {
		return false
	}
	if last := l.Bases[len(l.Bases)-1]; last.thinned || l.deleted(last) { // it was replaced before, perhaps by a timeline that is gone now
		return slices.ContainsFunc(basesOf(after), old)
	}
	next := after[0]
	if len(next.Bases) == 0 || !old(next.Bases[0]) {
		return false
	}
	first, err := a.ReadBase(ctx, next.Bases[0])
	if err == nil && first.Continues == nil { // prune has deleted the first base
		first, err = a.readNext(ctx, &Origin{Line: l.Name})
	}
	if err != nil || first.Line != next.Name {
		return false
	}
	return first.Continues != nil && first.Continues.Line == l.Name && first.Continues.Why == Forgotten
}
