package archive

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Copy keeps the destination valid after each request, by the order in which it stores objects. Timelines and their
// folders are copied oldest first. A new folder gets its snapshot, its segments, the records of prune, the objects
// that name its timeline, and last its description, without which readers ignore it. With a policy, the snapshots
// that replace older folders come before everything else.

// ErrOtherArchive is returned if the destination of a copy contains another archive.
var ErrOtherArchive = errors.New("another archive")

// CopyOptions contains the settings of [Archive.Copy].
type CopyOptions struct {
	Policy   Policy   // what the copy keeps: older objects are recorded as pruned, and not fetched; zero: everything
	All      bool     // compare all folders, read all objects of the copy, and fetch again what Policy keeps
	Accept   bool     // accept the defects that this call finds, so that later calls do not report them
	Progress Progress // nil: none

	// Begin is called when the destination is accepted, before it gets any object. It may be nil.
	Begin func(context.Context) error
}

// Copied is the result of [Archive.Copy].
type Copied struct {
	Snapshots int   // number of snapshots that were stored
	Segments  int   // number of segments that were stored
	Others    int   // number of all other objects that were stored
	Size      int64 // of all these objects, in bytes
	Sealed    bool  // false: the key is missing, so only digests and names were checked

	Revision int64     // the last revision in the copy; 0 if it has no base
	Until    time.Time // the copy has all changes that were made until then

	Damaged  []error // why objects are missing from the copy, or damaged in it; each is ErrForged or ErrGap
	Accepted []error // the same, if this call has accepted them

	Uncompared []string // folders of the source, as LINE/BASE, of which the copy may lack objects
	Missed     int      // number of folders that the source had pruned before they were copied, although the policy keeps them
}

// Copy stores the objects that are new in another archive, after it has checked each. It needs no reading key, and
// uses the key of a for both archives. It never deletes or replaces an object. Damaged objects are not an error: they
// are left out, and named in the result of each call until they are fixed or accepted. After an interruption, another
// call continues.
func (a *Archive) Copy(ctx context.Context, to *Archive, o CopyOptions) (Copied, error) {
	o.Progress = orSilent(o.Progress)
	defer o.Progress.Finish()
	plan, err := planCopy(ctx, *a, to.Bucket, o)
	if err != nil {
		return Copied{}, err
	}
	if o.Begin != nil {
		if err := o.Begin(ctx); err != nil {
			return Copied{}, err
		}
	}

	c := &copier{copyPlan: plan, intact: map[string]bool{}, compared: map[*Folder]bool{}, result: Copied{Sealed: plan.sealed}}
	c.misses = newMisses(plan)
	err = inTurn(ctx, c.applyPolicy, c.copyLines, c.copyIndex, c.copyPKIs, c.copyDrills, c.audit, c.compareEnds, c.defects.store)
	c.result.Damaged, c.result.Accepted = c.defects.errors()
	c.result.Uncompared = c.uncompared()
	c.result.Missed = c.countMissed()
	return c.result, err
}

// inTurn calls the steps until one fails.
func inTurn(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// copier carries out the plan of a copy.
type copier struct {
	*copyPlan

	intact        map[string]bool       // paths of the snapshots that this call has stored or read in the destination
	policyRecords map[string]recordSpec // the records for the folders that the policy deletes or thins, by path
	compared      map[*Folder]bool      // the folders of the source of which all objects were compared
	misses        *misses
	begun         int // number of new folders, for the progress

	mu     sync.Mutex
	result Copied
}

func (c *copier) copyLines(ctx context.Context) error {
	c.Progress.Finish()
	for _, l := range c.lines {
		if err := c.copyLine(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// copyLine copies a timeline, after the one that it follows. Their names can have another order, because clocks can
// be wrong.
func (c *copier) copyLine(ctx context.Context, l *linePair) error {
	if l == nil || l.done {
		return nil
	}
	l.done = true

	if i := c.linkTo(l.from.Name); i >= 0 {
		if err := c.copyLine(ctx, c.line(c.links[i].after)); err != nil {
			return err
		}
	}

	for i, f := range l.folders {
		var next int64
		if i+1 < len(l.folders) {
			next = l.folders[i+1].Revision
		}
		if err := c.copyFolder(ctx, l, f, next); err != nil {
			return err
		}
	}

	if len(l.to.Bases) == 0 && !l.to.continued {
		return nil
	}
	return c.storeLinks(ctx, l.from.Name) // those that an interruption has left out, or that repair has added
}

// copyIndex copies the entries for emptied timelines that are empty in the destination, too. With a policy, that is left
// to prune.
func (c *copier) copyIndex(ctx context.Context) error {
	isEmpty := func(l *Line) bool {
		to := c.line(l.Name).to
		if to.emptied {
			return true
		}
		recorded := len(to.prunings) > 0 && len(where(to.recorded(), to.deleted)) == len(to.prunings)
		linked := to.continued || c.line(l.Name).linked
		return len(to.folders()) == 0 && recorded && linked
	}
	isNew := func(l *Line) bool { return !c.line(l.Name).to.emptied && isEmpty(l) }

	if c.Policy != (Policy{}) || c.defects.exist() || !slices.ContainsFunc(c.fromLines, isNew) {
		return nil
	}

	fromIndex, err := c.from.readEmptied(ctx)
	if err != nil {
		return err
	}
	toIndex, err := c.to.readEmptied(ctx)
	if err != nil {
		return err
	}

	for _, name := range fromIndex.names {
		lines := fromIndex.entry(name, c.fromLines)
		allEmpty := lines != nil && len(where(lines, isEmpty)) == len(lines)
		if !allEmpty || toIndex.has(name) {
			continue
		}
		if err := c.storeBytes(ctx, name, nil); err != nil {
			return err
		}
	}
	return nil
}

// uncompared returns the value for [Copied].
func (c *copier) uncompared() (folders []string) {
	for _, f := range basesOf(c.fromLines) {
		if f.complete() && !c.compared[f] {
			folders = append(folders, f.Line+"/"+f.Name)
		}
	}
	return folders
}
