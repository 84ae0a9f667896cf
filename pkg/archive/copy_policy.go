package archive

import (
	"context"
	"fmt"
	"slices"
)

// given is what a policy gives up of a folder.
type given struct {
	kind string // of the record: prunedChanges or prunedAll
	to   int64  // the last revision of the hole
}

// planPolicy finds the new folders that the policy would delete or thin out right after they were copied. Their
// records are final, so it first stores the snapshots that replace them.
func (c *copier) planPolicy(ctx context.Context) error {
	fresh, old := map[string]bool{}, false
	for _, f := range c.newFolders() {
		fresh[f.path("")] = true
		old = old || f.complete && f.Taken.Before(c.Policy.Since)
	}
	if !old {
		return nil
	}
	surveyed := *c.from
	lines, err := surveyed.listShortened(ctx, c.Policy.Since, c.Progress)
	if err != nil {
		return err
	}
	isNew := func(f *Folder) bool { return fresh[f.path("")] }
	provide := func(ctx context.Context, f *Folder) error { return c.provideSnapshot(ctx, f, isNew(f)) }
	plan, err := surveyed.planChecked(ctx, lines, c.Policy, c.Progress, isNew, provide)
	if err != nil {
		return err
	}
	c.outdated = map[string]given{}
	for _, f := range slices.Concat(plan.Delete, plan.Thin) {
		kind := prunedAll
		if slices.Contains(plan.Thin, f) {
			kind = prunedChanges
		}
		c.outdated[f.path("")] = given{kind, plan.ends[f]}
	}
	return nil
}

// provideSnapshot returns nil if the destination has the intact snapshot of a folder. It copies the snapshot of a new
// folder, and reads any other one in the destination.
func (c *copier) provideSnapshot(ctx context.Context, f *Folder, isNew bool) error {
	lacking := fmt.Errorf("%w: the copy lacks %s", ErrForged, f.path(snapshotName))
	if l := c.line(f.Line); l == nil || l.to.deleted(f) {
		return lacking
	}
	there, _ := parseFolder(f.Line, f.Name)
	if err := c.to.listBase(ctx, there); err != nil {
		return err
	}
	if isNew {
		_, err := c.copySnapshot(ctx, f, there)
		return err
	}
	if !there.complete || there.snapshot == 0 {
		return lacking
	}
	defer c.Progress.Add(there.snapshot)
	return c.to.checkSnapshot(ctx, there)
}
