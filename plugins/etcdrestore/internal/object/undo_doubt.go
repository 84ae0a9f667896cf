package object

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// leavesStateToUndo reports whether the user has given neither --revision, nor a point in time of an archive. It must be called
// before findState sets the revision.
func (o *UndoOptions) leavesStateToUndo() bool {
	_, moment, _ := o.Archives.Named(o.typedSource)
	return o.Revision == 0 && moment == ""
}

// findDoubt sets o.doubt if the user may not have the objects back after a plan. undo has chosen the state s.
func (o *UndoOptions) findDoubt(ctx context.Context, c *undo.Cluster, opts kubeobject.Options, s undo.Snapshot, want undo.Selection, plan *undo.Plan) error {
	found, err := o.searchElsewhere(ctx, opts, s, want, plan)
	if err != nil {
		return err
	}
	if len(plan.Items) == 0 && o.Archives.Past(o.Snapshot) != nil {
		return found.explainAbsence(o.nothing())
	}
	o.warnings = append(o.warnings, found.unsearched...)
	if found.missed != nil {
		o.doubt = output.WithHint(found.missed, "if these deletions were intended, add --revision %d. Otherwise, %s", s.Index.Revision, hint.AdviceOf(found.missed))
		return nil
	}

	if len(plan.Items) > plan.Count(undo.Same)+plan.Count(undo.Leave) {
		return nil
	}
	lost, err := c.Lost(ctx, s, want)
	if err != nil {
		return err
	}

	url := o.Archives.URL(o.Snapshot)
	foundMistake := lost.Any || o.moment != nil || slices.ContainsFunc(plan.Items, func(i *undo.Item) bool { return i.Recreated })
	allBack := found.deleted && len(found.unsearched) == 0
	switch {
	case len(lost.Paths) > 0:
		err := fmt.Errorf("%w: the cluster lacks %s that had already been deleted at revision %d, such as %s",
			ErrUndone, output.Count(len(lost.Paths), "selected object"), s.Index.Revision, pathWords(lost.Paths[0]))
		o.doubt = output.WithHint(err, "if that was intended, add --revision %d. Otherwise, preview the state before the deletion: %s", s.Index.Revision, o.command(lost.Revision))
	case o.repairInDoubt && o.Yes:
		err := fmt.Errorf("%w: nothing was changed, because the last change may be a repair or the mistake", ErrUndone)
		o.doubt = output.WithHint(err, "if it was the mistake: %s --yes", o.repairCommand)
	case url != "" && !foundMistake && !allBack:
		err := fmt.Errorf("%w: nothing differs from the archive's newest state, and the search has found no deleted object to restore", ErrUndone)
		o.doubt = output.WithHint(err, "for a mistake in the last five minutes: %s\nfor an older one, find its point in time: %s",
			o.liveCommand(), hint.Plugin("log", url).With(o.Chosen...).Flag("n", o.namespace()).For(o))
	}
	return nil
}
