package object

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/undo"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// saveLive saves the history of the live etcd if the argument is "live" instead of a snapshot. The next
// compaction, which is at most minutes away, would remove that history. The file is never deleted, even if the
// selection finds nothing in it, because the selection may be wrong.
func (o *UndoOptions) saveLive(ctx context.Context) error {
	if _, err := os.Lstat(o.Snapshot); o.Snapshot != nodeapi.FromLive || err == nil {
		return nil
	}
	if _, err := o.config(); err != nil {
		return err
	}
	file, err := o.save(ctx, o.Nodes)
	if err != nil {
		return fmt.Errorf("save the history of etcd: %w", err)
	}
	o.Snapshot = file
	o.live = true
	o.Nodes.Say("saved %s: it contains the history, which etcd will soon remove, and the cluster's Secrets. Delete it when you no longer need it", o.Snapshot)
	return nil
}

// stateAt returns the state at a revision, and the selected objects. If the error is ErrNotFound, both are
// valid anyway.
func (o *UndoOptions) stateAt(ctx context.Context, f *snapshot.File, opts kubeobject.Options, revision int64) (s undo.Snapshot, want undo.Selection, err error) {
	opts.Revision = revision
	if s.Index, s.Names, err = cli.IndexOf(ctx, f, opts); err == nil {
		want, err = o.selection(s.Index, s.Names)
	}
	return s, want, err
}

// findState returns the state to restore from: the one at --revision, or the last one in which the selected
// objects are complete.
func (o *UndoOptions) findState(ctx context.Context, f *snapshot.File, opts kubeobject.Options) (undo.Snapshot, undo.Selection, error) {
	s, want, err := o.stateAt(ctx, f, opts, o.Revision)
	missing := errors.Is(err, kubeobject.ErrNotFound)
	if err != nil && !missing {
		return s, want, err
	}
	chosen := o.Revision > 0
	if !missing && (chosen || !o.live) {
		broad := o.namespace() == "" && !strings.Contains(strings.Join(o.Chosen, ""), "/") && s.Has(want)
		if whole, err := s.Whole(want); err != nil || whole || broad {
			return s, want, err
		}
	}
	m, lost := s.Before(ctx, want)
	switch {
	case lost != nil && !isLost(lost):
		return s, want, lost
	case lost == nil && missing && !m.Deleted:
		return s, want, err
	case lost == nil && !missing && m.Recreated && (chosen || !o.live): // warnOfReplacement names the deletion
	case lost == nil && !chosen && (m.Deleted || o.live):
		if !m.Deleted || m.Recreated {
			if o.changes, err = s.Changes(ctx, want); err != nil {
				return s, want, err
			}
			if own := withoutGenerated(s.Index, o.changes); len(own) > 0 {
				o.changes = own
			}
		}
		o.Revision = m.Revision
		o.moment = &m
		return o.stateAt(ctx, f, opts, m.Revision)
	case lost == nil && missing:
		return s, want, output.WithHint(err, "the last revision before the deletion is %d: %s", m.Revision, o.command(m.Revision))
	case lost == nil && m.Deleted:
		o.warn("at revision %d, the deletion of %s had already started, so some objects may be missing; for the last revision before that: %s",
			s.Index.Revision, pathWords(m.Path), o.command(m.Revision))
		o.offered = m.Revision
	case missing && !o.live && !errors.Is(lost, undo.ErrForgotten):
		return s, want, err
	case !missing && errors.Is(lost, undo.ErrForgotten) && strings.Contains(strings.Join(o.Chosen, ""), "/") && !s.Has(want):
		o.warn("the deletion began before the history, and has not ended; for objects that are already gone, use an older snapshot, or an archive (URL@MOMENT)")
	case missing || o.live && !chosen:
		return s, want, o.errForgotten(ctx, f, opts, s, lost)
	case errors.Is(lost, undo.ErrForgotten):
		o.warn("the deletion had already started, so some objects may be missing; the history does not go back further")
	}
	return s, want, nil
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
		o.warn("this state is from after the deletion of %s that you have selected; to restore from before that: %s", page.Count(m.Missing, "object"), o.command(m.Revision))
	}
	if isLost(err) {
		return nil
	}
	return err
}

// warnOfReplacement adds a warning if the state to restore from is later than a deletion after which the objects were
// created again.
func (o *UndoOptions) warnOfReplacement(ctx context.Context, s undo.Snapshot, want undo.Selection) error {
	switch m, err := s.BeforeReplacement(ctx, want); {
	case err == nil:
		o.warn("%s was deleted after revision %d, and objects that are created again can have other content, "+
			"such as a new password. For the state before that: %s",
			pathWords(m.Path), m.Revision, o.command(m.Revision))
	case errors.Is(err, undo.ErrForgotten):
		o.warn("selected objects were deleted and created again, and the history lacks their old state: " +
			"use an older snapshot, or an archive (URL@MOMENT)")
	case !isLost(err):
		return err
	}
	return nil
}

// isLost reports whether the error means that the history contains no state to restore from.
func isLost(err error) bool {
	return errors.Is(err, undo.ErrUntouched) || errors.Is(err, undo.ErrForgotten) || errors.Is(err, kubeobject.ErrNotFound)
}

// errForgotten returns the error if the history contains no complete state. The hint names other sources.
func (o *UndoOptions) errForgotten(ctx context.Context, f *snapshot.File, opts kubeobject.Options, s undo.Snapshot, why error) error {
	first := max(1, s.Index.Compacted)
	oldest, want, err := o.stateAt(ctx, f, opts, first)
	if oldest.Index == nil {
		return err
	}
	since := fmt.Sprint("revision ", first)
	if at, err := oldest.Index.Time(); err == nil && !at.IsZero() {
		since += fmt.Sprintf(", %s ago", english.Period(time.Since(at)))
	}
	what := page.Joined(" ", strings.Join(o.Chosen, " "), page.Prefixed("-n ", o.namespace()), page.Prefixed("-l ", o.Selector))
	older := *o
	older.Snapshot = "SNAPSHOT"
	hint := "use a snapshot or an archive (URL@MOMENT) from before the deletion: " + older.command(0)
	if err == nil && errors.Is(why, undo.ErrForgotten) && oldest.Has(want) {
		hint += "\nif there is none, restore the objects that were left at that time: " + o.command(first)
	}
	if o.live {
		hint += "\nto select other objects, give the saved history instead of live: " + output.Quote(o.Snapshot)
	}
	return output.WithHint(fmt.Errorf("%s: %w; the history of etcd begins at %s", what, why, since), "%s", hint)
}

func (o *UndoOptions) warn(format string, args ...any) {
	o.warnings = append(o.warnings, fmt.Sprintf(format, args...))
}

// pathWords returns RESOURCE/NAMESPACE/NAME, as undo accepts it.
func pathWords(p kubeobject.Path) string {
	return page.Joined("/", p.Resource.String(), p.Namespace, p.Name)
}

// momentWords describes the state that was found.
func momentWords(m *undo.Moment, at *time.Time) string {
	when := ""
	if at != nil {
		when = fmt.Sprintf(": %s UTC, %s ago", at.Format(time.DateTime), english.Period(time.Since(*at)))
	}
	if m.Recreated {
		when += ". Objects with the same names were created since"
	}
	what := pathWords(m.Path)
	if m.Release != "" {
		what = "Helm's operation on the release " + m.Release + ", during which " + what
	}
	if m.Deleted {
		return "The last moment before " + what + " was deleted" + when
	}
	return "The last moment before " + what + " was changed" + when
}
