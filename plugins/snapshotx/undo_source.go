package snapshotx

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/keyundo"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// undoState is the state that undo restores from.
type undoState struct {
	*keyundo.State
	history *keyundo.History // in which the state was found; nil if the user has chosen it
	command hint.Command     // selects this state again, also after more deletions
}

// undoSearch finds the state that the arguments of undo select.
type undoSearch struct {
	*UndoOptions
	cluster  *etcdclient.KV
	progress *output.Progress
}

// isSource reports whether an argument names something that undo can read.
func (o *UndoOptions) isSource(arg string) bool {
	_, _, isArchive := o.Archives.Named(arg)
	info, err := os.Stat(arg)
	isFile := err == nil && !info.IsDir()
	return isArchive || isFile || arg == undosource.Live || arg == stdin
}

// find returns the state, which has at least one key. The caller must close it.
func (s undoSearch) find(ctx context.Context) (undoState, error) {
	url, moment, isArchive := s.Archives.Named(s.Source)
	switch {
	case undosource.IsLive(s.Source):
		return s.inLive(ctx)
	case !isArchive:
		return s.inSnapshot(ctx, s.Source, s.Revision)
	case s.Revision > 0:
		return s.inSnapshot(ctx, pointURL(url, keyundo.Point{Revision: s.Revision}), 0)
	case moment != "":
		return s.inSnapshot(ctx, s.Source, 0)
	}
	return s.inArchive(ctx, url)
}

// inLive returns the state from etcd's own history.
func (s undoSearch) inLive(ctx context.Context) (undoState, error) {
	source, err := keyundo.OpenLive(ctx, s.cluster, s.Selection, s.progress)
	if err != nil {
		return undoState{}, err
	}
	defer source.Close()

	var found undoState
	revision := s.Revision
	if revision == 0 {
		h, err := source.Search(ctx, s.Selection)
		if err != nil {
			return found, s.explainLive(err)
		}
		if len(h.Deletions) != 1 {
			return found, s.suggestOldValue(ctx, s.errChoice(h, s.atRevision), h)
		}
		found.history = &h
		revision = h.Deletions[0].Before.Revision
	}

	found.command = s.command(s.Source, revision)
	if found.State, err = source.State(ctx, s.Selection, revision); err != nil {
		return found, s.explainLive(err)
	}
	if len(found.Entries) == 0 {
		found.Close()
		return found, output.WithHint(s.errNoKey(s.Source, revision), "let undo find the deletion: %s", s.command(s.Source, 0))
	}
	return found, nil
}

// suggestOldValue replaces the hint of err if the selected key was not deleted but overwritten, and etcd's history h still has
// its previous value.
func (s undoSearch) suggestOldValue(ctx context.Context, err error, h keyundo.History) error {
	if s.Prefix || len(h.Deletions) > 0 {
		return err
	}
	written, readErr := keyundo.LastOverwrite(ctx, s.cluster, s.Key)
	if readErr != nil {
		return readErr
	}
	if written <= h.Oldest.Revision {
		return err
	}

	forced := *s.UndoOptions
	forced.Overwrite.Force = true
	return output.WithHint(err, "the key was overwritten at revision %d; to restore its previous value, preview that: %s", written, forced.command(s.Source, written-1))
}

// explainLive adds the next step to an error of etcd's history.
func (s undoSearch) explainLive(err error) error {
	switch {
	case errors.Is(err, keyspace.ErrCompacted) && s.Revision == 0: // it is not the user's mistake
		return s.needBackup(errors.New("etcd has compacted its history while undo was reading it"))
	case errors.Is(err, keyspace.ErrCompacted):
		return s.needBackup(err)
	case errors.Is(err, keyspace.ErrFuture):
		return output.WithHint(err, "let undo find the deletion: %s", s.command(s.Source, 0))
	case errors.Is(err, etcdclient.ErrNoProgress):
		return output.WithHint(err, "give the last revision before the deletion as --revision, use a backup, or log in as a user with the role root: --user root:PASSWORD")
	}
	return err
}

// inArchive returns the state before the only deletion in an archive. Without any deletion, it returns the newest state, so
// that a second run succeeds after a deletion that only the cluster has shown.
func (s undoSearch) inArchive(ctx context.Context, url string) (undoState, error) {
	a, err := s.Archives.Open(ctx, url)
	if err != nil {
		return undoState{}, err
	}
	h, point, err := keyundo.SearchArchive(ctx, a, s.cluster, s.Selection, s.progress)
	if err != nil {
		return undoState{}, archivecmd.ExplainKey(ctx, &s.Archives, a, url, err)
	}

	at := func(p keyundo.Point) hint.Command { return s.command(pointURL(url, p), 0) }
	if err := s.refuseOutdated(ctx, url, h, at); err != nil {
		return undoState{}, err
	}
	if len(h.Deletions) > 1 {
		return undoState{}, s.errChoice(h, at)
	}
	if len(h.Deletions) == 1 {
		point = h.Deletions[0].Before
	} else if err := s.refuseUnarchived(ctx, point, at); err != nil {
		return undoState{}, err
	}

	found, err := s.inSnapshot(ctx, pointURL(url, point), 0)
	if errors.Is(err, errNoSuchKey) {
		return found, s.errChoice(h, at)
	}
	found.history = &h
	return found, err
}

// refuseOutdated returns errArchiveBehind if keys were written and then deleted after the end of the archive whose history
// is h, and etcd still has their values. The archive would restore older values, and miss new keys.
func (s undoSearch) refuseOutdated(ctx context.Context, url string, h keyundo.History, at func(keyundo.Point) hint.Command) error {
	last := slices.IndexFunc(h.Deletions, keyundo.Deletion.AfterArchive)
	if last < 0 || s.OtherCluster { // the revisions of two clusters cannot be compared
		return nil
	}
	end := h.Deletions[last].Before
	newer, err := keyundo.DeletedValuesAfter(ctx, s.cluster, s.Selection, end.Revision, s.progress)
	if err != nil {
		return output.WithHint(fmt.Errorf("search etcd for values that the archive lacks: %w", err), "to use the archive's newest state anyway: %s", at(end))
	}
	if len(newer) == 0 {
		return nil
	}

	state, err := s.inSnapshot(ctx, pointURL(url, end), 0) // it refuses the archive of another cluster
	if err != nil {
		return err
	}
	state.Close()

	return output.WithHint(fmt.Errorf("%.0w%s ends at revision %d, and lacks the last values of the deleted keys", errArchiveBehind, s.Source, end.Revision),
		"use etcd's own history, which has them until its next compaction.%s\nOr use the older values in the archive.%s",
		listDeletions(newer, s.atLiveRevision), listDeletions(h.Deletions, at))
}

// refuseUnarchived returns errArchiveBehind if keys were created and deleted after the end of an archive that shows no
// deletion. The archive alone would report that nothing is missing.
func (s undoSearch) refuseUnarchived(ctx context.Context, end keyundo.Point, at func(keyundo.Point) hint.Command) error {
	if s.OtherCluster { // the revisions of two clusters cannot be compared
		return nil
	}

	newer, err := keyundo.DeletedValuesAfter(ctx, s.cluster, s.Selection, end.Revision, s.progress)
	if err != nil {
		return output.WithHint(fmt.Errorf("search etcd for keys that the archive lacks: %w", err), "to use the archive's newest state anyway: %s", at(end))
	}
	if len(newer) == 0 {
		return nil
	}
	return output.WithHint(fmt.Errorf("%.0w%s ends at revision %d, and lacks the values of keys that were deleted later", errArchiveBehind, s.Source, end.Revision),
		"use etcd's own history, which has them until its next compaction.%s", listDeletions(newer, s.atLiveRevision))
}

// atLiveRevision returns the command for a state in etcd's own history.
func (s undoSearch) atLiveRevision(p keyundo.Point) hint.Command {
	return s.command(undosource.Live, p.Revision)
}

// pointURL returns the argument that selects a state of an archive.
func pointURL(url string, p keyundo.Point) string {
	if p.Line != "" {
		root, _ := archive.SplitLine(url)
		url = strings.TrimSuffix(root, "/") + "/" + p.Line
	}
	return fmt.Sprintf("%s@%s", url, archive.Moment{Revision: p.Revision})
}

// inSnapshot returns a state of a snapshot, or a point in time of an archive.
func (s undoSearch) inSnapshot(ctx context.Context, name string, revision int64) (found undoState, err error) {
	path, err := s.Archives.File(ctx, name)
	if err != nil {
		return found, err
	}
	source, err := keyundo.OpenSnapshot(ctx, path, s.progress)
	if err != nil {
		return found, err
	}
	defer source.Close()

	if found.State, err = source.State(ctx, s.Selection, revision); err != nil {
		return found, err
	}
	if url, _, isArchive := s.Archives.Named(name); isArchive { // a time such as -10m would select another state later
		past := s.Archives.Past(path).State
		point := keyundo.Point{Revision: past.Revision}
		if !strings.HasSuffix(name, pointURL("", point)) {
			point.Line = past.Line
		}
		name = pointURL(url, point)
		found.Revision = past.Revision
	}
	found.command = s.command(name, revision)

	if len(found.Entries) == 0 {
		err = s.explainEmpty(ctx, source, name, found.Revision)
	} else if !s.OtherCluster {
		err = s.explainOrigin(source.CheckOrigin(ctx, s.cluster), name, revision)
	}
	if err != nil {
		found.Close()
	}
	return found, err
}

// explainOrigin adds the ways forward to the refusal of a source that may be from another cluster.
func (s undoSearch) explainOrigin(err error, name string, revision int64) error {
	if !errors.Is(err, undosource.ErrUnknownCluster) {
		return err
	}
	anyway := *s.UndoOptions
	anyway.OtherCluster = true
	return output.WithHint(reason.With(err, reason.OtherCluster),
		"check --endpoints. A restore also changes all member IDs. To copy the keys to this cluster anyway, preview that: %s", anyway.command(name, revision))
}

// explainEmpty returns the error for a state without any selected key.
func (s undoSearch) explainEmpty(ctx context.Context, source keyundo.Source, name string, revision int64) error {
	missing := s.errNoKey(name, revision)
	if url, _, isArchive := s.Archives.Named(name); isArchive {
		return output.WithHint(missing, "let undo find the deletion: %s", s.command(url, 0))
	}

	h, err := source.Search(ctx, s.Selection)
	switch {
	case err != nil:
		return err
	case len(h.Deletions) > 0:
		return output.WithHint(missing, "its history has an earlier state.%s", listDeletions(h.Deletions, s.atRevision))
	}
	return s.suggestPrefix(output.WithHint(missing, "check the spelling, or use an older snapshot"))
}

// atRevision returns the command for a state in the history of the user's snapshot, or of etcd.
func (s undoSearch) atRevision(p keyundo.Point) hint.Command { return s.command(s.Source, p.Revision) }
