package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	All      bool     // compare all folders, and not only the new ones and the latest ones of the copy
	Progress Progress // nil: none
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

	Damaged []error // why objects were left out; each is ErrForged or ErrGap
}

// Copy stores the objects that are new in another archive, after it has checked each. It needs no reading key, and
// uses the key of a for both archives. It never deletes or replaces an object. Damaged objects are no error: they
// are left out, and named in the result. After an interruption, another call continues.
func (a *Archive) Copy(ctx context.Context, to *Archive, o CopyOptions) (Copied, error) {
	from := *a
	c := &copier{from: &from, to: &Archive{Bucket: destination{to.Bucket}, Key: a.Key}, CopyOptions: o}
	c.Progress, c.intact = orSilent(o.Progress), map[string]bool{}
	defer c.Progress.Finish()
	for _, step := range []func(context.Context) error{
		c.readSource, c.readEnds, c.readDestination, c.checkSameArchive, c.checkSameNewest, c.selectFolders, c.readLinks,
		c.planPolicy, c.copyLines, c.copyPKIs, c.copyDrills, c.reportHoles, c.compareEnds,
	} {
		if err := step(ctx); err != nil {
			return c.result, err
		}
	}
	slices.SortFunc(c.result.Damaged, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return c.result, nil
}

// reportHoles adds the losses that earlier calls have reported, if everything was compared and nothing else was found.
func (c *copier) reportHoles(ctx context.Context) error {
	if !c.All || len(c.result.Damaged) > 0 {
		return nil
	}
	lines, _, err := (&Archive{Bucket: c.to.Bucket, Key: c.to.Key}).Overview(ctx)
	for _, l := range lines {
		for _, p := range l.LostPeriods() {
			c.recordUnusable(l.Name, fmt.Errorf("%w: the changes from %s to %s are missing", ErrGap, formatTime(p[0]), formatTime(p[1])))
		}
	}
	return err
}

// copier is one call of Copy.
type copier struct {
	CopyOptions
	from, to *Archive

	lines    []*linePair
	newest   []*linePair      // the timelines with which the source ends; one, unless it has lost a link
	intact   map[string]bool  // paths of the snapshots that this call has stored or read in the destination
	existing []*Line          // the timelines that the destination had at the beginning
	links    []link           // that the destination lacks
	outdated map[string]given // what the policy does not keep, by the path of the folder

	begun, total int // number of new folders for the progress

	mu     sync.Mutex
	result Copied
}

// linePair is a timeline in the source and in the destination.
type linePair struct {
	from, to *Line
	folders  []*Folder // of the source that are compared, oldest first; some only have a record
	last     string    // name of the last complete folder that the destination had at the beginning; "": none
	at       int64     // the last revision of the folders that were compared, in the destination
	end      lineEnd   // in the source, at the beginning; zero unless this is the newest timeline
	done     bool

	sourceRecords, copyRecords map[string]records // by the name of the folder
}

// readSource lists the timelines and folders of the source, and checks the key.
func (c *copier) readSource(ctx context.Context) error {
	c.Progress.Start("comparing the archives", 0)
	lines, err := c.from.list(ctx, c.from.listLast)
	if err == nil && len(basesOf(lines)) == 0 {
		_, err = c.from.lines(ctx, c.from.listLast) // its error explains why there is no archive
	}
	if err != nil {
		return err
	}
	if c.result.Sealed, err = c.from.checksSeals(ctx, basesOf(lines)); err != nil {
		return err
	}
	if !c.result.Sealed && (c.from.Key.Encrypts() || c.Policy != Policy{}) { // a policy needs sealed records
		return c.from.Key.sealError()
	}
	c.from.Key.ignoresSeals, c.to.Key.ignoresSeals = !c.result.Sealed, !c.result.Sealed
	for _, l := range lines {
		c.lines = append(c.lines, &linePair{from: l, to: &Line{Name: l.Name}})
	}
	return nil
}

// readDestination lists the timelines and folders of the destination, and the ends of those that can still grow.
func (c *copier) readDestination(ctx context.Context) (err error) {
	c.existing, err = c.to.list(ctx, func(ctx context.Context, lines []*Line) error {
		return each(ctx, lines, func(ctx context.Context, l *Line) error {
			if !c.compares(l, lines) {
				return nil
			}
			return c.listGrowing(ctx, l)
		})
	})
	if err != nil {
		return err
	}
	if len(c.existing) == 0 {
		return checkPrefix(c.to.Bucket.URL())
	}
	for _, l := range c.existing {
		if pair := c.line(l.Name); pair != nil {
			pair.to = l
		}
	}
	return nil
}

// compares reports whether one of the timelines of the destination is compared with the source. A timeline is
// copied completely before it is marked as continued, and only the latest ones can still get late uploads.
func (c *copier) compares(l *Line, all []*Line) bool {
	return c.All || !l.continued || slices.Index(all, l) >= len(all)-lastLines
}

// listGrowing lists the ends of the folders of the destination to which an archiver may still add segments: the last
// one with changes, the folders after it, and its rivals.
func (c *copier) listGrowing(ctx context.Context, l *Line) error {
	var latest *Folder // the last complete one
	left := rivals + 1
	for _, f := range slices.Backward(l.Bases) {
		if left == 0 {
			break
		}
		if err := c.to.listEnd(ctx, l, f); err != nil {
			return err
		}
		if f.complete && latest == nil {
			latest = f
		}
		hadChanges := len(f.Changes) > 0 || f.thinned
		if f.complete && (left <= rivals || hadChanges || latest.Taken.Sub(f.Taken) > longestFolder) {
			left--
		}
	}
	return nil
}

// line returns the timeline of the source with a name, or nil.
func (c *copier) line(name string) *linePair {
	if i := slices.IndexFunc(c.lines, func(l *linePair) bool { return l.from.Name == name }); i >= 0 {
		return c.lines[i]
	}
	return nil
}

// folder returns the complete or unfinished folder with a name, or nil.
func (l *Line) folder(name string) *Folder {
	for _, all := range [][]*Folder{l.Bases, l.Unfinished} {
		if i := slices.IndexFunc(all, func(f *Folder) bool { return f.Name == name }); i >= 0 {
			return all[i]
		}
	}
	return nil
}

func byName(a, b *Folder) int { return strings.Compare(a.Name, b.Name) }

// selectFolders selects the folders to compare, and finds out which of the new ones are complete. It does so before
// any segments are listed, so that a base is never copied without the changes that were archived before it.
func (c *copier) selectFolders(ctx context.Context) error {
	if err := each(ctx, c.lines, c.selectIn); err != nil {
		return err
	}
	fresh := c.newFolders()
	err := each(ctx, fresh, c.from.listBase)
	c.total = len(slices.DeleteFunc(fresh, func(f *Folder) bool { return !f.complete }))
	return err
}

func (c *copier) selectIn(ctx context.Context, l *linePair) (err error) {
	nothingKept := func() bool { return l.to.continued && len(l.to.Bases) == 0 }
	if !c.compares(l.to, c.existing) || !c.All && nothingKept() {
		return nil
	}
	if n := len(l.to.Bases); n > 0 {
		l.last = l.to.Bases[n-1].Name
	}
	if l.sourceRecords, err = c.from.records(ctx, l.from.Name, l.last); err != nil {
		return err
	}
	if l.copyRecords, err = c.to.records(ctx, l.to.Name, l.last); err != nil {
		return err
	}
	l.folders = slices.DeleteFunc(slices.Concat(l.from.Bases, l.from.Unfinished), func(f *Folder) bool { return !c.wants(l, f) })
	for name := range l.sourceRecords {
		if l.from.folder(name) == nil {
			f, _ := parseFolder(l.from.Name, name)
			f.listed, f.complete = whole, false
			l.folders = append(l.folders, f)
		}
	}
	slices.SortFunc(l.folders, byName)
	return nil
}

// wants reports whether a folder of the source is compared with the destination.
func (c *copier) wants(l *linePair, f *Folder) bool {
	switch there := l.to.folder(f.Name); {
	case c.All || f.Name >= l.last || f.Name == l.end.folder:
		return true
	case there != nil:
		return there.listed != onlyName
	}
	return f.Name > l.to.Bases[0].Name // earlier ones were pruned in the destination, perhaps without a record
}

// newFolders returns the selected folders of which the destination has no complete base, and has not pruned one.
func (c *copier) newFolders() (all []*Folder) {
	for _, l := range c.lines {
		for _, f := range l.folders {
			if there := l.to.folder(f.Name); (there == nil || !there.complete) && !l.to.deleted(f) {
				all = append(all, f)
			}
		}
	}
	return all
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

// recordUnusable records that an object is damaged or missing.
func (c *copier) recordUnusable(name string, why error) {
	switch {
	case errors.Is(why, ErrKey): // the key is the right one
		why = fmt.Errorf("%w: its seal is wrong", ErrForged)
	case !errors.Is(why, ErrForged) && !errors.Is(why, ErrGap):
		why = fmt.Errorf("%w: %w", ErrForged, why)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.result.Damaged = append(c.result.Damaged, withName(name, why))
}
