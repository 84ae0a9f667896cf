package object

import (
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// warnOfCreated adds a warning about selected objects that users have created after the state to restore from, as far
// as the snapshot knows them.
func (o *UndoOptions) warnOfCreated(ctx context.Context, state *kubeobject.Index, want undo.Selection) error {
	var created []string
	visited := map[kubeobject.Path]bool{}
	err := state.History(ctx, func(e kubeobject.Entry, deleted bool) error {
		if e.Mod <= state.Revision || e.Foreign || visited[e.Path] || !want.Wanted(e.Path) {
			return nil
		}
		visited[e.Path] = true
		if _, existed := entryOf(state, e.Path); existed || deleted || kubediff.IsNoise(e.Path) {
			return nil
		}

		m, err := state.Metadata(e)
		if kubeobject.IsOfValue(err) {
			return nil
		}
		if err != nil {
			return err
		}

		generated := kubeobject.IsMade(kubeobject.Stub(m)) || m.Labels["owner"] == "helm"
		if !generated && o.selector.Matches(labels.Set(m.Labels)) {
			created = append(created, pathWords(e.Path))
		}
		return nil
	})

	if len(created) > 0 {
		slices.Sort(created)
		o.warn("undo does not delete objects that were created later: %s", few(created))
	}
	return err
}

// warnOfEncrypted adds a warning about objects that count as unchanged, but whose earlier changes cannot be read.
func (o *UndoOptions) warnOfEncrypted(state *kubeobject.Index, plan *undo.Plan) {
	var names []string
	var cause error
	for _, i := range plan.Items {
		e, found := entryOf(state, i.Path)
		if !found || i.Action != undo.Same || e.Mod <= max(e.Create, state.Compacted) {
			continue
		}
		if _, err := state.Metadata(e); errors.Is(err, kubeobject.ErrEncrypted) {
			names = append(names, pathWords(i.Path))
			cause = err
		}
	}

	if len(names) > 0 {
		o.warn("earlier changes of encrypted objects are not reverted, and cannot be shown: %s", output.Joined("; ", few(names), o.keyWords(state, cause)))
	}
}

// forcedCommand is like command, with --force.
func (o *UndoOptions) forcedCommand(revision int64) string {
	forced := *o
	forced.Force = true
	return forced.command(revision)
}

// setReplace adds the commands for the objects that differ. --force only replaces selected objects, so the objects that
// belong to them need their own command.
func (r *undoReport) setReplace(p *undo.Plan) {
	var dependents []kubeobject.Path
	for _, i := range p.Items {
		switch {
		case i.Action != undo.Conflict:
		case i.Dependent:
			dependents = append(dependents, i.Path)
		case !r.force && r.ReplaceCommands == nil:
			r.ReplaceCommands = []string{r.command + " --force"}
		}
	}
	if len(dependents) > 0 {
		r.ReplaceCommands = append(r.ReplaceCommands, r.commandFor(dependents)+" --force")
	}
}

// printRest says whether nothing or only a part is restored, and prints the commands for the objects that differ.
func (r *undoReport) printRest(p *output.Page) {
	var outcome string
	writes := r.count(undo.Create, undo.Replace)
	switch {
	case len(r.Commands) > 0 || r.Error != "": // undo has to be repeated first
		return
	case len(r.ReplaceCommands) == 0:
		r.printNothing(p)
		return
	case r.DryRun && writes > 0:
		outcome = "That is only a partial restore."
	case r.DryRun:
		outcome = "Nothing was changed."
	case writes > 0:
		outcome = "The restore is incomplete."
	default:
		outcome = "Nothing was restored."
	}

	p.Section("%s To replace the objects that differ:", outcome)
	for _, command := range r.ReplaceCommands {
		p.Command(command + " --yes")
	}
}

// printNothing explains a result without any object to restore.
func (r *undoReport) printNothing(p *output.Page) {
	switch {
	case r.count(undo.Same, undo.Leave) < len(r.Objects) || r.doubt != nil:
	case r.count(undo.Same) == 0 || r.missedCommand != "":
		p.Section("Nothing to restore: objects are left out for the reasons above.")
	case r.Change > 0:
		p.Section("Nothing to restore: the change is already reverted.")
	case len(r.EarlierChanges)+len(r.Warnings) > 0 || r.RepairCommand != "":
		p.Section("Nothing to restore from revision %d.", r.Revision)
	default:
		p.Section("Nothing to restore from revision %d. If the mistake is older, use an older snapshot, or an archive (URL@MOMENT).", r.Revision)
	}
}
