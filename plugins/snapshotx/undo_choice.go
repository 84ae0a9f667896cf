package snapshotx

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/keyundo"
	"github.com/etcd-restore/etcd-restore/pkg/backup/undosource"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// selectionWords describes the selection.
func (o *UndoOptions) selectionWords() string {
	switch {
	case !o.Prefix:
		return "the key " + notation.KeyWord(o.Key)
	case o.Key == "":
		return "any key"
	}
	return "keys with the prefix " + notation.KeyWord(o.Key)
}

// needBackup adds the hint for a history that lacks the deletion.
func (o *UndoOptions) needBackup(err error) error {
	return output.WithHint(err, "use a snapshot or an archive from before the deletion: %s", o.command("SNAPSHOT", 0))
}

// suggestPrefix adds to the hint of err that the user may have forgotten --prefix.
func (o *UndoOptions) suggestPrefix(err error) error {
	if o.Prefix {
		return err
	}
	all := *o
	all.Prefix = true
	return output.WithHint(err, "%s\nfor all keys that begin with it: %s", hint.AdviceOf(err), all.command(o.Source, o.Revision))
}

// explainChoice returns the error of keyundo.Choose with its next step. c is the result that came with it.
func (s undoSearch) explainChoice(ctx context.Context, c keyundo.Choice, err error) error {
	isLive := undosource.IsLive(s.Source)
	switch {
	case errors.Is(err, keyundo.ErrSeveral):
		return s.errSeveral(c)
	case errors.Is(err, keyundo.ErrBehind):
		return output.WithHint(fmt.Errorf("%.0w%s ends at revision %d, and lacks the last values of keys that were deleted later", err, s.Source, c.At.Revision),
			"choose what to restore. etcd's own history has these values until its next compaction.%s%s", s.listDeletions(c.History), s.offerNewest(c))
	case errors.Is(err, keyundo.ErrNoDeletion) && c.History == nil:
		return output.WithHint(fmt.Errorf("%.0w%s has no deletion of %s in revisions %d to %d", err, s.Source, s.selectionWords(), c.At.Revision+1, c.Until),
			"let undo find the deletion: %s", s.commandAt(keyundo.Point{}, 0))
	case errors.Is(err, keyundo.ErrNoDeletion):
		return s.suggestOldValue(ctx, s.errNoDeletion(c.History), c.History)
	case errors.Is(err, keyundo.ErrNoKey):
		return s.errNoKey(c)
	case undosource.IsForeign(err):
		return s.explainOrigin(err)
	case errors.Is(err, etcdclient.ErrNotServed):
		return output.WithHint(err, "%s, and put the namespace before the key", etcdclient.NamespaceHint)
	case isLive:
		return s.explainLive(err)
	case errors.Is(err, keyundo.ErrUnsearched) && ctx.Err() == nil:
		return s.explainUnsearched(c, err)
	}
	return err
}

// explainOrigin adds the ways forward to the refusal of a source that may be from another cluster.
func (s undoSearch) explainOrigin(err error) error {
	anyway := *s.UndoOptions
	anyway.OtherCluster = true
	return output.WithHint(reason.With(fmt.Errorf("%s: %w", s.cluster.Endpoint(), err), reason.OtherCluster),
		"check --endpoints. A restore also changes all member IDs. To copy the keys to this cluster anyway, preview that: %s", anyway.commandUntil(s.Source, s.Revision, s.DeletedUntil))
}

// explainUnsearched adds a command that needs no search.
func (s undoSearch) explainUnsearched(c keyundo.Choice, err error) error {
	if c.At != (keyundo.Point{}) {
		return withMoreHint(err, "to restore the whole state at revision %d without a search: %s", c.At.Revision, s.commandAt(c.At, 0))
	}
	url, _, _ := s.Archives.Named(s.Source)
	return withMoreHint(err, "to restore a state without a search, add its point in time, such as: %s", s.command(url+"@-10m", 0))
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
		return output.WithHint(err, "give only the last revision before the deletion as --revision, use a backup, or log in as a user with the role root: --user root:PASSWORD")
	}
	return err
}

// errNoKey returns the error for a state without any selected key.
func (s undoSearch) errNoKey(c keyundo.Choice) error {
	err := fmt.Errorf("%.0w%s does not have %s at revision %d", keyundo.ErrNoKey, s.Source, s.selectionWords(), c.At.Revision)
	switch {
	case c.History == nil:
		return output.WithHint(err, "let undo find the deletion: %s", s.commandAt(keyundo.Point{}, 0))
	case len(c.History.Deletions) > 0:
		return output.WithHint(err, "its history has an earlier state.%s", s.listDeletions(c.History))
	}
	return s.suggestPrefix(output.WithHint(err, "check the spelling, or use an older snapshot"))
}

// errNoDeletion returns the error for a history without a deletion.
func (o *UndoOptions) errNoDeletion(h *keyundo.History) error {
	err := fmt.Errorf("%.0w%s has no deletion of %s since revision %d, where its history begins", keyundo.ErrNoDeletion, o.Source, o.selectionWords(), h.Oldest.Revision)
	if len(h.Leased) == 0 {
		return o.suggestPrefix(output.WithHint(err, "check the spelling, or %s", hint.AdviceOf(o.needBackup(err))))
	}

	var names []string
	for _, key := range h.Leased {
		names = append(names, notation.KeyWord(key))
	}
	single := *o
	single.Selection = keyundo.Selection{Key: h.Leased[0]}
	return output.WithHint(fmt.Errorf("%w, except for keys with a lease: %s", err, notation.Some(names, mostKeys)),
		"for an earlier deletion, use an older backup. A key with a lease may be a lock; to restore one anyway, select it alone: %s", single.command(o.Source, 0))
}

// suggestOldValue replaces the hint of err if the selected key was not deleted but overwritten, and etcd's history h still has
// its previous value.
func (s undoSearch) suggestOldValue(ctx context.Context, err error, h *keyundo.History) error {
	if s.Prefix || !undosource.IsLive(s.Source) {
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

// errSeveral returns the error that lets the user choose between deletions.
func (o *UndoOptions) errSeveral(c keyundo.Choice) error {
	h := c.History
	if _, _, isArchive := o.Archives.Named(o.Source); !isArchive && !undosource.IsLive(o.Source) {
		return output.WithHint(fmt.Errorf("%.0w%s was saved after a deletion of %s, and the cluster still lacks some of them", keyundo.ErrSeveral, o.Source, o.selectionWords()),
			"choose what to restore.%s%s", o.listDeletions(h), o.offerNewest(c))
	}
	return output.WithHint(fmt.Errorf("%.0w%s has %d deletions of %s since revision %d", keyundo.ErrSeveral, o.Source, len(h.Deletions), o.selectionWords(), h.Oldest.Revision),
		"choose one. If you omit --deleted-until, a command also restores the keys of later deletions, possibly with older values.%s", o.listDeletions(h))
}

// offerNewest returns lines with the command for the newest state of a backup, if that has any of the keys.
func (o *UndoOptions) offerNewest(c keyundo.Choice) hint.Advice {
	if c.History.Saved == 0 {
		return hint.Advice{}
	}
	return hint.Advise("\n%s as at the end of the backup, whatever happened before or after:\n  %s", output.Count(c.History.Saved, "key"), o.commandAt(c.At, 0))
}

// mostDeletions is how many of the largest deletions are listed, and how many of the latest.
const mostDeletions = 10

// listDeletions returns lines with the deletions and the possible loops, each with its command.
func (o *UndoOptions) listDeletions(h *keyundo.History) (list hint.Advice) {
	deletions := largestAndLatest(h.Deletions)
	runs := largestAndLatest(h.Runs)
	if len(deletions)+len(runs) < len(h.Deletions)+len(h.Runs) {
		list = hint.Advise(" These are the largest and the latest ones.")
	}

	for _, d := range runs {
		list = hint.Advise("%s\n%s, if one script has deleted all of them:\n  %s", list, deletionWords(d), o.commandFor(d))
	}
	for _, d := range deletions {
		list = hint.Advise("%s\n%s:\n  %s", list, deletionWords(d), o.commandFor(d))
	}
	return list
}

// largestAndLatest returns the deletions to list, in their order.
func largestAndLatest(all []keyundo.Deletion) (shown []keyundo.Deletion) {
	largest := slices.SortedStableFunc(slices.Values(all), func(a, b keyundo.Deletion) int { return cmp.Compare(b.Keys, a.Keys) })
	largest = largest[:min(len(all), mostDeletions)]

	for i, d := range all {
		isLarge := slices.ContainsFunc(largest, func(large keyundo.Deletion) bool { return large.Before == d.Before })
		if isLarge || i >= len(all)-mostDeletions {
			shown = append(shown, d)
		}
	}
	return shown
}

// commandFor returns the command that undoes only one deletion.
func (o *UndoOptions) commandFor(d keyundo.Deletion) hint.Command {
	if d.Live {
		return o.commandUntil(undosource.Live, d.Before.Revision, d.Until)
	}
	return o.commandAt(d.Before, d.Until)
}

// deletionWords describes the size of a deletion, and its time if the source has times.
func deletionWords(d keyundo.Deletion) string {
	keys := notation.KeyWord(d.Prefix)
	if d.Keys > 1 {
		keys = output.Joined(" ", output.Count(d.Keys, "key"), output.Prefixed("with the prefix ", keys))
	}

	revisions := fmt.Sprintf("in revisions %d to %d", d.Before.Revision+1, d.Last)
	switch d.Last {
	case 0:
		revisions = fmt.Sprintf("after revision %d", d.Before.Revision)
	case d.Before.Revision + 1:
		revisions = fmt.Sprintf("at revision %d", d.Last)
	}
	words := fmt.Sprintf("%s (%s), deleted %s", keys, output.Size(d.Bytes), revisions)
	if d.Untimed() {
		return words
	}
	return words + ", " + timeWords(d)
}

func timeWords(d keyundo.Deletion) string {
	at := func(t time.Time) string { return t.UTC().Format(time.DateTime) + " UTC" }
	switch {
	case d.Timed():
		return fmt.Sprintf("at %s, %s ago", at(d.NotBefore), notation.Period(time.Since(d.NotBefore)))
	case d.Untimed():
		return "at a time that etcd does not record"
	case d.NotBefore.IsZero():
		return "before " + at(d.NotAfter)
	case d.NotAfter.IsZero():
		return "after the archive's end at " + at(d.NotBefore)
	}
	return fmt.Sprintf("between %s and %s", at(d.NotBefore), at(d.NotAfter))
}
