package archive

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// Plan lists the folders that a policy does not keep whole, the oldest first. Their Changes are incomplete.
type Plan struct {
	Delete []*Folder // with all their objects
	Thin   []*Folder // their changes are deleted, and their snapshots kept

	Damaged []*Folder // bases that stay, and replace nothing, because their snapshots are damaged

	policy   Policy
	lines    []*Line
	ends     map[*Folder]int64     // where the hole ends that a folder leaves
	reliesOn map[*Folder][]*Folder // the snapshots that take the place of a folder; they may be nil or outdated, too
}

// Outdated returns the bases, with their changes, that are not needed to restore any moment since a time,
// and bases that were never completed. The last base of each timeline is always needed, whatever its age and
// whatever the clock shows (A5). Only an intact base replaces an earlier one, so its snapshot is read completely.
func (a *Archive) Outdated(ctx context.Context, since time.Time) (out []*Folder, err error) {
	surveyed := *a
	lines, err := surveyed.listBefore(ctx, since, func(*Folder) {})
	if err != nil {
		return nil, err
	}
	plan, err := surveyed.planDeletion(ctx, lines, Policy{Since: since}, silent{})
	if err != nil {
		return nil, err
	}
	return plan.Delete, nil
}

// PlanPrune is Outdated for a policy. It returns ErrEmpty if there is no archive.
func (a *Archive) PlanPrune(ctx context.Context, p Policy, progress Progress) (*Plan, error) {
	if _, err := a.lines(ctx, a.listLast); err != nil {
		return nil, err
	}
	progress = orSilent(progress)
	defer progress.Finish()
	surveyed := *a
	lines, err := surveyed.listShortened(ctx, p.Since, progress)
	if err != nil {
		return nil, err
	}
	return surveyed.planDeletion(ctx, lines, p, progress)
}

// listShortened is listBefore with shortened folders.
func (a *Archive) listShortened(ctx context.Context, since time.Time, progress Progress) ([]*Line, error) {
	progress.Start("listing old objects", 0)
	return a.listBefore(ctx, since, func(f *Folder) {
		progress.Add(f.Size)
		f.shorten(since)
		a.release(f)
	})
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
	usable, promised := p.keepers(intact), p.keepers(slices.Concat(thinned, intact))
	plan := &Plan{policy: p, lines: lines, ends: map[*Folder]int64{}, reliesOn: map[*Folder][]*Folder{}}
	for n, l := range lines {
		replacement := a.outdated(ctx, l, lines[n+1:], p.Since)
		outdated := slices.Collect(maps.Keys(replacement))
		for _, f := range l.missingSnapshots() { // their records end the warnings about them
			if !f.Taken.After(p.Since) && !slices.ContainsFunc(outdated, func(o *Folder) bool { return o.Name == f.Name }) {
				outdated = append(outdated, f)
			}
		}
		slices.SortFunc(outdated, func(a, b *Folder) int { return strings.Compare(a.Name, b.Name) })
		for _, f := range outdated {
			plan.ends[f] = l.holeEnd(f)
			switch {
			case !usable.keeps(f) && !promised.keeps(f):
				plan.Delete = append(plan.Delete, f)
				plan.reliesOn[f] = append([]*Folder{replacement[f]}, usable[f.Name]...)
			case !f.thinned || f.segments > 0:
				plan.Thin = append(plan.Thin, f)
				plan.reliesOn[f] = []*Folder{replacement[f], f}
			}
		}
		for _, f := range l.Bases {
			if !f.complete && !slices.Contains(plan.Delete, f) {
				plan.Damaged = append(plan.Damaged, f)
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

// outdated returns the folders of a timeline that no moment since a time needs, each with the base that replaces it.
// That is nil for a folder from which nothing can be restored. after are the later timelines.
func (a *Archive) outdated(ctx context.Context, l *Line, after []*Line, since time.Time) map[*Folder]*Folder {
	after = slices.DeleteFunc(slices.Clone(after), func(l *Line) bool { return len(l.Bases)+len(l.Unfinished) == 0 })
	ofTimeline := a.timelineReplacement(ctx, l, after, since)
	replacement := func(f *Folder, among []*Folder) *Folder {
		for _, later := range slices.Backward(among) {
			if ofTimeline == nil && later.complete && f.replacedBy(later, since) {
				return later
			}
		}
		return ofTimeline
	}
	out := map[*Folder]*Folder{}
	for _, f := range l.Unfinished {
		if l.deleted(f) && !f.Partial() && f.Size == 0 && f.segments == 0 {
			continue // SeaweedFS and MinIO keep listing a folder that prune has emptied
		}
		// If only the description is lost, an earlier base leads to the changes.
		by := replacement(f, l.Bases)
		ownsChanges := len(f.Changes) > 0 && by == nil
		needed := ownsChanges && (len(l.Bases) > 0 || len(after) == 0)
		expired := f.Taken.Before(since.Add(-unfinishedTimeout)) || l.deleted(f) && !f.Taken.After(since)
		if expired && !needed {
			out[f] = by
		}
	}
	for i, f := range l.Bases {
		if by := replacement(f, l.Bases[i+1:]); by != nil {
			out[f] = by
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

// timelineReplacement returns a base of a later timeline that has the same history and is old enough to replace l,
// or nil.
func (a *Archive) timelineReplacement(ctx context.Context, l *Line, after []*Line, since time.Time) *Folder {
	old := func(f *Folder) bool { return f.complete && !f.Taken.After(since) }
	if len(after) == 0 || len(l.Bases) == 0 || l.Bases[len(l.Bases)-1].Taken.After(since) {
		return nil
	}
	if last := l.Bases[len(l.Bases)-1]; last.thinned || l.deleted(last) { // it was replaced before, perhaps by a timeline that is gone now
		bases := basesOf(after)
		if i := slices.IndexFunc(bases, old); i >= 0 {
			return bases[i]
		}
		return nil
	}
	next := after[0]
	if len(next.Bases) == 0 || !old(next.Bases[0]) {
		return nil
	}
	first, err := a.ReadBase(ctx, next.Bases[0])
	if err == nil && first.Continues == nil { // prune has deleted the first base
		first, err = a.readNext(ctx, &Origin{Line: l.Name})
	}
	if err != nil || first.Line != next.Name {
		return nil
	}
	if first.Continues == nil || first.Continues.Line != l.Name || first.Continues.Why != Forgotten {
		return nil
	}
	return next.Bases[0]
}
