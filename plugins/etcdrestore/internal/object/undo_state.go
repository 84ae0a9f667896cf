package object

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// stateAt returns the state at a revision, and the selected objects. Revision 0 is the snapshot's latest one. If an
// argument names an object that this state lacks, the error is ErrNotFound, and both results are valid anyway.
func (o *UndoOptions) stateAt(ctx context.Context, f *snapshot.File, opts kubeobject.Options, revision int64) (s undo.Snapshot, want undo.Selection, err error) {
	opts.Revision = revision
	if s.Index, s.Names, err = kubeobject.IndexOf(ctx, f, opts); err != nil {
		return s, want, err
	}

	want, invalid := o.selection(s.Index, s.Names)
	if want.Wanted == nil {
		return s, want, invalid
	}
	if err := o.fetchForHistory(ctx, s.Index, want); err != nil {
		return s, want, err
	}
	return s, want, invalid
}

// findState returns the state to restore from, and the selected objects. A snapshot contains etcd's history since the
// last compaction, so it has many states:
//
//   - With --revision, it is always the state at that revision. A better one is only suggested.
//   - With "live", it is the state before the selected objects were deleted, or else before their last change.
//     Writes that return objects to an earlier state do not count, so that a repeated command changes nothing.
//   - Otherwise it is the snapshot's latest state, unless the selected objects are already deleted in it. Then it is
//     the state before that deletion.
//
// If findState chooses an earlier state, it sets o.Revision and o.moment for the report and the suggested commands.
func (o *UndoOptions) findState(ctx context.Context, f *snapshot.File, opts kubeobject.Options) (undo.Snapshot, undo.Selection, error) {
	s, want, err := o.stateAt(ctx, f, opts, o.Revision)
	var earlier *undo.Moment
	switch {
	case err == nil:
		earlier, err = o.searchIfNeeded(ctx, f, opts, s, want)
	case errors.Is(err, kubeobject.ErrNotFound):
		earlier, err = o.searchForMissing(ctx, f, opts, s, want, err)
	}
	if err != nil {
		return s, want, err
	}
	if earlier == nil {
		return s, want, nil
	}

	// If the objects still exist, the report lists their changes, so that the user can choose another one.
	if !earlier.Deleted || earlier.Recreated {
		if o.changes, err = s.Changes(ctx, want); err != nil {
			return s, want, err
		}
		if byUsers := withoutGenerated(s.Index, o.changes); len(byUsers) > 0 {
			o.changes = byUsers
		}
	}

	if earlier.Repair > 0 {
		revert := *o
		revert.Change = earlier.Repair
		o.repairCommand = revert.command(0)
		o.repairInDoubt = earlier.RepairInDoubt
	}
	if earlier.Revision == s.Index.Revision {
		return s, want, nil
	}

	o.Revision = earlier.Revision
	o.moment = earlier
	return o.stateAt(ctx, f, opts, earlier.Revision)
}

// searchForMissing handles a state s that lacks an object which an argument names; notFound is the error for that
// object. It returns the last moment before the deletion, or else an error, because undo cannot restore from s.
func (o *UndoOptions) searchForMissing(ctx context.Context, f *snapshot.File, opts kubeobject.Options, s undo.Snapshot, want undo.Selection, notFound error) (*undo.Moment, error) {
	m, err := o.before(ctx, s, want)
	switch {
	case isNotInHistory(err):
		if o.live || errors.Is(err, undo.ErrForgotten) { // an older backup may have the object
			return nil, o.errNotInHistory(ctx, f, opts, s, err)
		}
		return nil, notFound
	case err != nil:
		return nil, err
	case !m.Deleted: // a change does not explain why the object is missing
		return nil, notFound
	case o.Revision > 0:
		return nil, output.WithHint(notFound, "the last revision before the deletion is %d: %s", m.Revision, o.command(m.Revision))
	}
	return &m, nil
}

// searchIfNeeded handles a state s that has every object which an argument names. Their deletion may have begun,
// though, and objects that are selected by resource, namespace or label may be gone. It returns the earlier moment to
// restore from, or nil to restore from s. It adds a warning if it keeps s despite a deletion.
func (o *UndoOptions) searchIfNeeded(ctx context.Context, f *snapshot.File, opts kubeobject.Options, s undo.Snapshot, want undo.Selection) (*undo.Moment, error) {
	revisionGiven := o.Revision > 0
	equalsCluster := o.equalsCluster()
	if !equalsCluster {
		usable, err := o.isUsable(s, want)
		if err != nil {
			return nil, err
		}
		if usable {
			return nil, nil
		}
	}

	m, err := o.before(ctx, s, want)
	if isNotInHistory(err) {
		compacted := errors.Is(err, undo.ErrForgotten)
		switch {
		case compacted && o.namesObject() && !s.Has(want): // the deletion is stuck, so s still has the named object
			o.warn("the deletion began before the oldest revision in the history, and is still in progress; for objects that are already gone, use an older snapshot, or an archive (URL@MOMENT)")
		case equalsCluster:
			return nil, o.errNotInHistory(ctx, f, opts, s, err)
		case compacted:
			o.warn("the deletion had already started, so some objects may be missing; the history does not go back further")
		}
		return nil, nil
	}

	switch {
	case err != nil:
		return nil, err
	case equalsCluster:
		return &m, nil
	case !m.Deleted: // a mere change is no reason to leave the state that the user has chosen
		return nil, nil
	case m.Recreated: // the objects exist again in s; warnOfReplacement reports their deletion
		return nil, nil
	case revisionGiven:
		o.warn("at revision %d, the deletion of %s had already started, so some objects may be missing; for the last revision before that: %s",
			s.Index.Revision, pathWords(m.Path), o.command(m.Revision))
		o.offered = m.Revision
		return nil, nil
	}
	return &m, nil
}

// equalsCluster reports whether the newest state was just saved and is to be searched, because it contains the mistake.
func (o *UndoOptions) equalsCluster() bool { return o.live && o.Revision == 0 }

// before returns the last moment before the deletion or the change that the user wants to undo.
func (o *UndoOptions) before(ctx context.Context, s undo.Snapshot, want undo.Selection) (undo.Moment, error) {
	if o.equalsCluster() {
		return s.BeforeMistake(ctx, want)
	}
	return s.Before(ctx, want)
}

// isUsable reports whether undo can restore from s without searching the history: s has a selected object that is
// worth restoring, and no selected object is in a namespace that is being deleted. A selection across the whole cluster
// tolerates such namespaces, because their deletion may be unrelated.
func (o *UndoOptions) isUsable(s undo.Snapshot, want undo.Selection) (bool, error) {
	clusterWide := o.namespace() == "" && !o.namesObject()
	foundAnywhere := clusterWide && s.Has(want)
	complete, err := s.Whole(want)
	return complete || foundAnywhere, err
}

// namesObject reports whether an argument names an object, as RESOURCE/NAME does.
func (o *UndoOptions) namesObject() bool {
	return strings.Contains(strings.Join(o.Chosen, ""), "/")
}

// findEarlier finds the mistakes that the state to restore from may already contain: if it is a state in the history, or
// if it equals the cluster. Otherwise the user has chosen a backup from before the mistake.
func (o *UndoOptions) findEarlier(ctx context.Context, s undo.Snapshot, want undo.Selection, plan *undo.Plan) error {
	if o.Revision == 0 && !o.live && len(plan.Items) > plan.Count(undo.Same)+plan.Count(undo.Leave) {
		return nil
	}

	o.warnOfEncrypted(s.Index, plan)
	if o.moment == nil { // a moment has its own count of earlier deletions
		if err := o.warnOfDeletion(ctx, s, want); err != nil {
			return err
		}
	}

	restored := map[kubeobject.Path]bool{}
	for _, i := range plan.Items {
		restored[i.Path] = i.Action != undo.Leave && want.Wanted(i.Path)
	}

	changes, err := s.Changes(ctx, undo.Selection{Wanted: func(p kubeobject.Path) bool { return restored[p] }})
	for _, c := range withoutGenerated(s.Index, changes) {
		if restored[c.Path] {
			o.earlier = append(o.earlier, c)
			delete(restored, c.Path) // only the last change of each object
		}
	}
	return err
}

// warnOfDeletion adds a warning if some of the selected objects were deleted before the state to restore from.
func (o *UndoOptions) warnOfDeletion(ctx context.Context, s undo.Snapshot, want undo.Selection) error {
	m, err := s.Before(ctx, want)
	if err == nil && m.Missing > 0 && m.Revision != o.offered {
		o.warn("this state is from after the deletion of %s that you have selected; to restore from before that: %s", output.Count(m.Missing, "object"), o.command(m.Revision))
	}
	if isNotInHistory(err) {
		return nil
	}
	return err
}

// warnOfReplacement adds a warning if the state to restore from is later than a deletion after which the objects were
// created again.
func (o *UndoOptions) warnOfReplacement(ctx context.Context, s undo.Snapshot, want undo.Selection) error {
	m, err := s.BeforeReplacement(ctx, want)
	switch {
	case err == nil:
		o.warn("%s was deleted after revision %d, and objects that are created again can have different content, "+
			"such as a new password. For the state before that: %s",
			pathWords(m.Path), m.Revision, o.command(m.Revision))
	case errors.Is(err, undo.ErrForgotten):
		o.warn("selected objects were deleted and created again, and the history lacks their old state: " +
			"use an older snapshot, or an archive (URL@MOMENT)")
	case !isNotInHistory(err):
		return err
	}
	return nil
}

// isNotInHistory reports whether an error of Snapshot.Before means that the history has no earlier state to restore
// from: the selected objects were neither deleted nor changed (ErrUntouched), the state before that was compacted
// (ErrForgotten), or they do not appear at all (ErrNotFound).
func isNotInHistory(err error) bool {
	return errors.Is(err, undo.ErrUntouched) || errors.Is(err, undo.ErrForgotten) || errors.Is(err, kubeobject.ErrNotFound)
}

// errNotInHistory returns the error if the history contains no complete state. The hint names other sources.
func (o *UndoOptions) errNotInHistory(ctx context.Context, f *snapshot.File, opts kubeobject.Options, s undo.Snapshot, why error) error {
	first := max(1, s.Index.Compacted)
	oldest, want, err := o.stateAt(ctx, f, opts, first)
	if oldest.Index == nil {
		return err
	}

	since := fmt.Sprint("revision ", first)
	if at, err := oldest.Index.Time(); err == nil && !at.IsZero() {
		since += fmt.Sprintf(", %s ago", notation.Period(time.Since(at)))
	}

	what := output.Joined(" ", strings.Join(o.Chosen, " "), output.Prefixed("-n ", o.namespace()), output.Prefixed("-l ", o.Selector))
	older := *o
	older.Snapshot = "SNAPSHOT"
	hint := "use a snapshot or an archive (URL@MOMENT) from before the deletion: " + older.command(0)
	if err == nil && errors.Is(why, undo.ErrForgotten) && oldest.Has(want) {
		hint += "\nif there is none, restore the objects that were left at that time: " + o.command(first)
	}
	return output.WithHint(fmt.Errorf("%s: %w; the history of etcd begins at %s", what, why, since), "%s", hint)
}

func (o *UndoOptions) warn(format string, args ...any) {
	o.warnings = append(o.warnings, fmt.Sprintf(format, args...))
}

// momentWords describes the state that was found.
func momentWords(m *undo.Moment, at *time.Time) string {
	when := ""
	if at != nil {
		when = fmt.Sprintf(": %s UTC, %s ago", at.Format(time.DateTime), notation.Period(time.Since(*at)))
	}
	if m.Recreated {
		when += ". Objects with the same names were created since"
	}

	what := pathWords(m.Path)
	if m.Release != "" {
		what = "the Helm operation on the release " + m.Release + ", during which " + what
	}
	if m.Deleted {
		return "The last state before " + what + " was deleted" + when
	}
	return "The last state before " + what + " was changed" + when
}
