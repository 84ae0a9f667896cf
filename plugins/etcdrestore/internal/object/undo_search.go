package object

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// mostDeletions is the number of deletions that an error lists.
const mostDeletions = 10

// elsewhere is the result of the search outside of the state that undo has chosen in an archive.
type elsewhere struct {
	missed     error    // lists the deleted objects that the state cannot restore; nil: none was found
	deleted    bool     // a selected object was deleted, even if it has come back
	unsearched []string // the parts of the history that could not be searched, as sentences
}

// searchElsewhere searches all of the archive, and etcd's history after it, for deleted objects that the state s cannot restore.
// plan is nil if s lacks a named object. The result is zero if the source is not an archive.
func (o *UndoOptions) searchElsewhere(ctx context.Context, opts kubeobject.Options, s undo.Snapshot, want undo.Selection, plan *undo.Plan) (found elsewhere, _ error) {
	past := o.Archives.Past(o.Snapshot)
	if past == nil {
		return found, nil
	}
	search := s.NewSearch(want, past.State)

	var history string
	var historyErr error
	if !o.OtherCluster { // the history of another cluster does not continue the archive
		history, historyErr = o.searchHistory(ctx, opts, search) // first, because etcd soon compacts it
	}
	archiveErr := o.searchArchive(ctx, opts, search)

	err := ctx.Err()
	if err == nil && plan != nil {
		err = search.Compare(ctx, plan)
	}
	candidates, earlier := search.Deletions(plan)
	if slices.ContainsFunc(candidates, func(d undo.Deletion) bool { return d.Line == "" }) {
		o.noteSaved(history)
	} else if history != "" {
		_ = os.Remove(history) // otherwise it expires
	}
	if err != nil {
		return found, err
	}

	command := func(d undo.Deletion) string { return o.commandBefore(d, history, search.Timelines) }
	if len(earlier) > 0 {
		o.warn("%s had been deleted before the namespace, and will stay deleted; to preview the latest of these deletions: %s",
			output.Count(countObjects(earlier), "selected object"), command(earlier[0]))
	}
	return elsewhere{
		missed: errMissed(candidates, s.Index.Revision, command), deleted: search.Any, unsearched: o.unsearched(search, archiveErr, historyErr),
	}, nil
}

// searchHistory saves etcd's history as "live" does, and searches it. It returns the path of the file, or "" if none was saved.
func (o *UndoOptions) searchHistory(ctx context.Context, opts kubeobject.Options, search *undo.Search) (string, error) {
	if _, err := o.config(); err != nil {
		return "", err
	}
	file, err := o.save(ctx, o.Nodes)
	if err != nil {
		return "", err
	}
	f, err := snapshot.OpenContext(ctx, file)
	if err != nil {
		return file, err
	}
	defer f.Close()

	var live undo.Snapshot
	if live.Index, live.Names, err = kubeobject.IndexOf(ctx, f, opts); err != nil {
		return file, err
	}
	return file, search.InHistory(ctx, live)
}

func (o *UndoOptions) searchArchive(ctx context.Context, opts kubeobject.Options, search *undo.Search) error {
	url, _, _ := o.Archives.Named(o.typedSource)
	a, err := o.Archives.Open(ctx, url)
	if err != nil {
		return err
	}
	reporter := &cli.SlowProgress{Reporter: o.Reporter(o.streams)}
	defer reporter.Finish()
	return search.InArchive(ctx, a, opts, reporter)
}

// unsearched describes the parts of the history that a search has not covered.
func (o *UndoOptions) unsearched(search *undo.Search, archiveErr, historyErr error) (parts []string) {
	if archiveErr != nil {
		parts = append(parts, fmt.Sprintf("the archive was only partly searched for other deletions: %v", archiveErr))
	}
	if n := len(search.Gaps); n > 0 {
		last := search.Gaps[n-1]
		parts = append(parts, fmt.Sprintf("the archive has %s that could not be searched for deletions, the last one from %s to %s",
			output.Count(n, "gap"), last.After.Local().Format(archivecmd.LocalTime), last.Before.Local().Format(archivecmd.LocalTime)))
	}
	if search.Compacted > 0 {
		parts = append(parts, fmt.Sprintf("the changes from the archive's end to revision %d could not be searched for deletions, because etcd has compacted them", search.Compacted))
	}
	if historyErr != nil {
		why, _, _ := strings.Cut(historyErr.Error(), "\n")
		parts = append(parts, fmt.Sprintf("etcd's history was not searched for deletions after the archive's end (%s); to search it: %s", why, o.liveCommand()))
	}
	return parts
}

// commandBefore returns the command that restores the objects of a deletion. history is the file with etcd's history.
func (o *UndoOptions) commandBefore(d undo.Deletion, history string, timelines int) string {
	before := *o
	if len(d.Paths) <= mostNames {
		before.Selector = ""
		before.Chosen = nil
		for _, path := range d.Paths {
			before.Chosen = append(before.Chosen, pathWords(path))
		}
	}
	if d.Line == "" {
		before.Snapshot = history
		return before.command(d.Revision)
	}

	url := o.Archives.URL(o.Snapshot)
	if typed, _, _ := o.Archives.Named(o.typedSource); timelines > 1 || typed != url {
		url = strings.TrimSuffix(url, "/") + "/" + d.Line
	}
	before.Snapshot = fmt.Sprintf("%s@%s", url, archive.Moment{Revision: d.Revision})
	return before.command(0)
}

// errMissed returns the error for deletions that the state at a revision does not undo, or nil if there are none.
func errMissed(deletions []undo.Deletion, revision int64, command func(undo.Deletion) string) error {
	if len(deletions) == 0 {
		return nil
	}

	lines := []string{"preview the state before each deletion that was a mistake:"}
	for _, d := range deletions[:min(len(deletions), mostDeletions)] {
		what := pathWords(d.Paths[0])
		if len(d.Paths) > 1 {
			what += fmt.Sprintf(" and %d more", len(d.Paths)-1)
		}
		when := "after the archive's end"
		if d.Line != "" {
			when = "at " + d.Time.Local().Format(archivecmd.LocalTime)
		}
		lines = append(lines, fmt.Sprintf("%s, deleted %s: %s", what, when, command(d)))
	}
	if more := len(deletions) - mostDeletions; more > 0 {
		lines = append(lines, fmt.Sprintf("to see %s, select fewer objects", output.Count(more, "earlier deletion")))
	}

	err := fmt.Errorf("%w: revision %d does not have the last state of %s", ErrUndone, revision, output.Count(countObjects(deletions), "deleted object"))
	return output.WithHint(err, "%s", strings.Join(lines, "\n"))
}

func countObjects(deletions []undo.Deletion) (n int) {
	for _, d := range deletions {
		n += len(d.Paths)
	}
	return n
}

// explainAbsence returns the error if the chosen state lacks the selected objects. absent is the error that says so.
func (e elsewhere) explainAbsence(absent error) error {
	err := absent
	if e.missed != nil {
		err = e.missed
	}
	for _, part := range e.unsearched {
		err = withAdvice(err, hint.Advise("%s", part))
	}
	return err
}
