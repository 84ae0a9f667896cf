package archive

import (
	"context"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// copyPlan says which folders and links a copy compares. Their segments are only listed while it runs, a folder at a
// time, because those of a year do not fit into memory.
type copyPlan struct {
	CopyOptions
	from, to *Archive
	sealed   bool // the key belongs to the archive, so it can check and create HMACs
	defects  *defects

	fromLines []*Line     // the timelines of the source at the beginning
	toLines   []*Line     // the timelines of the destination at the beginning
	lines     []*linePair // one for each timeline of the source, sorted by name
	newest    []*linePair // the timelines with which the source ends; one, unless it has lost a link
	links     []link      // that the destination lacks
	total     int         // number of new folders, for the progress
}

// planCopy reads both archives. It changes nothing.
func planCopy(ctx context.Context, from Archive, to bucket.Bucket, o CopyOptions) (*copyPlan, error) {
	c := &copyPlan{CopyOptions: o, from: &from, to: &Archive{Bucket: destination{to}, Key: from.Key}}
	c.defects = &defects{bucket: c.to.Bucket, accepting: o.Accept}
	return c, inTurn(ctx, c.readSource, c.readEnds, c.defects.read, c.readDestination, c.checkSameArchive, c.checkSameNewest, c.selectFolders, c.readLinks, c.keepOneNewest)
}

// listsAll reports whether all folders are compared. That is also necessary to know whether a defect is fixed.
func (c *copyPlan) listsAll() bool { return c.All || c.Accept || len(c.defects.last.Open) > 0 }

// bringsBack reports whether the destination gets a folder that it has pruned, as far as the policy keeps it.
func (c *copyPlan) bringsBack(l *linePair, f *Folder) bool {
	if c.All && c.Policy != (Policy{}) {
		return true
	}
	needed := slices.Contains(l.regrown, f.Name) || slices.Contains(c.defects.last.Open, f.path(""))
	return c.sealed && needed
}

// listerOf returns the lister for one side.
func (c *copyPlan) listerOf(a *Archive) lister {
	if c.All {
		return a.lister().withEmptied()
	}
	return a.lister()
}

// line returns the timeline of the source with a name, or nil.
func (c *copyPlan) line(name string) *linePair {
	if i, found := slices.BinarySearchFunc(c.lines, name, func(l *linePair, name string) int { return strings.Compare(l.from.Name, name) }); found {
		return c.lines[i]
	}
	return nil
}

// compares reports whether one of the timelines of the destination is compared with the source. A timeline is
// copied completely before it is marked as continued. Then it only grows if it is among the latest ones, or is marked.
func (c *copyPlan) compares(l *Line, all []*Line) bool {
	if l.emptied {
		return false
	}
	if c.listsAll() || !l.continued {
		return true
	}
	pair := c.line(l.Name)
	marked := pair != nil && len(pair.from.late) > 0
	latest := all[max(0, len(all)-lastLines):]
	return marked || slices.Contains(latest, l)
}

// linePair is a timeline in the source and in the destination.
type linePair struct {
	from, to *Line
	folders  []*Folder // of the source that are compared, oldest first; some only have a record
	last     string    // name of the folder in which the destination or its changes ended at the beginning; "": none
	at       int64     // the last revision in the destination, so far
	end      lineEnd   // in the source, at the beginning; zero unless this is the newest timeline
	regrown  []string  // names of the folders that the destination has pruned, and that lead beyond its end in the source
	linked   bool      // this call has stored its link
	done     bool

	sourceRecords map[string]records // by the name of the folder
}

// readSource lists the timelines and folders of the source, and checks the key.
func (c *copyPlan) readSource(ctx context.Context) error {
	c.Progress.Start("comparing the archives", 0)
	lines, err := c.listerOf(c.from).list(ctx, lister.last)
	if err == nil && len(basesOf(lines)) == 0 {
		err = c.from.lister().errEmpty()
	}
	if err != nil {
		return err
	}

	if c.sealed, err = c.from.checksSeals(ctx, basesOf(lines)); err != nil {
		return err
	}
	if !c.sealed && (c.from.Key.Encrypts() || c.Policy != Policy{}) { // a policy needs sealed records
		return c.from.Key.sealError()
	}

	c.from.Key.ignoresSeals = !c.sealed
	c.to.Key.ignoresSeals = !c.sealed
	c.fromLines = lines
	for _, l := range lines {
		c.lines = append(c.lines, &linePair{from: l, to: &Line{Name: l.Name}})
	}
	return nil
}

// readDestination lists the timelines and folders of the destination, and the ends of those that can still grow.
func (c *copyPlan) readDestination(ctx context.Context) (err error) {
	c.toLines, err = c.listerOf(c.to).list(ctx, func(s lister, ctx context.Context, lines []*Line) error {
		return s.ends(ctx, where(lines, func(l *Line) bool { return c.compares(l, lines) }))
	})
	if err != nil {
		return err
	}

	if len(c.toLines) == 0 {
		return checkPrefix(c.to.Bucket.URL())
	}

	for _, l := range c.toLines {
		if pair := c.line(l.Name); pair != nil {
			pair.to = l
		}
	}
	return nil
}

// selectFolders selects the folders to compare, and finds out which of the new ones are complete. It does so before
// any segments are listed, so that a base is never copied without the changes that were archived before it.
func (c *copyPlan) selectFolders(ctx context.Context) error {
	if err := each(ctx, c.lines, c.selectIn); err != nil {
		return err
	}
	fresh := c.newFolders()
	err := each(ctx, fresh, c.from.listBase)
	c.total = len(slices.DeleteFunc(fresh, func(f *Folder) bool { return !f.complete() }))
	return err
}

func (c *copyPlan) selectIn(ctx context.Context, l *linePair) (err error) {
	if !c.compares(l.to, c.toLines) {
		return nil
	}
	nothingKept := l.to.continued && len(l.to.Bases) == 0
	if nothingKept && !c.listsAll() {
		return nil
	}

	if len(l.to.folders())+len(l.to.records) == 0 { // an interrupted call may have stored only records
		if err := c.to.readRecords(ctx, l.to, false); err != nil {
			return err
		}
	}

	if len(l.to.Bases) > 0 {
		l.last = l.to.base(Moment{}).Name
		l.at = Highest([]*Line{l.to})
	}
	if written := where(l.to.Bases, func(f *Folder) bool { return len(f.Changes) > 0 }); len(written) > 0 {
		l.last = min(l.last, written[len(written)-1].Name)
	}

	if l.sourceRecords, err = listRecords(ctx, c.from.Bucket, c.from.Key, l.from.Name, l.last); err != nil {
		return err
	}
	if err := c.findRegrown(ctx, l); err != nil {
		return err
	}

	l.folders = where(l.from.folders(), func(f *Folder) bool { return c.wants(l, f) })
	for name := range l.sourceRecords {
		if l.from.folder(name) == nil {
			f, _ := parseFolder(l.from.Name, name)
			f.listed = whole
			f.status = onlyRecord
			l.folders = append(l.folders, f)
		}
	}
	slices.SortFunc(l.folders, byName)
	return nil
}

// findRegrown sets regrown. A snapshot of "archive --once" can replace a folder in the destination while an archiver
// continues that folder in the source.
func (c *copyPlan) findRegrown(ctx context.Context, l *linePair) error {
	pruned := func(f *Folder) bool { return len(l.to.records[f.Name].inForce()) > 0 }
	if l.to.continued || len(l.to.Bases) == 0 || !slices.ContainsFunc(l.from.Bases, pruned) {
		return nil
	}
	_, _, _, end := l.to.Ends()
	source := l.from.unlistedBases()
	err := c.from.lister().back(ctx, source, Moment{Revision: end}, func(ctx context.Context, f *Folder) error { return c.from.listEnd(ctx, source, f) })
	for _, f := range where(source.Bases, pruned) {
		if reach, _ := f.Reach(); f.Revision <= end && reach > end {
			l.regrown = append(l.regrown, f.Name)
		}
	}
	return err
}

// wants reports whether a folder of the source is compared with the destination.
func (c *copyPlan) wants(l *linePair, f *Folder) bool {
	atEnd := f.Name >= l.last || f.Name == l.end.folder
	grewLater := l.from.isLate(f) || slices.Contains(l.regrown, f.Name)
	if c.listsAll() || atEnd || grewLater {
		return true
	}
	if there := l.to.folder(f.Name); there != nil {
		return there.listed != onlyName
	}
	return f.Revision >= l.to.Bases[0].Revision // earlier ones were pruned in the destination, perhaps without a record
}

// newFolders returns the selected folders of which the destination has no complete base, and has not pruned one. It
// adds those that may be brought back.
func (c *copyPlan) newFolders() (all []*Folder) {
	for _, l := range c.lines {
		for _, f := range l.folders {
			there := l.to.folder(f.Name)
			_, pruned := l.to.prunings[f.Name]
			hasBase := there != nil && there.complete()
			isNew := !hasBase && !l.to.deleted(f)
			comesBack := pruned && c.bringsBack(l, f)
			if isNew || comesBack {
				all = append(all, f)
			}
		}
	}
	return all
}
