package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// confirmation describes a restore before its question. command adds the program and its connection flags to a command.
func (r clusterPlanReport) confirmation(hints hint.Target) confirmation {
	plan := r.plan
	snapshot := plan.Decision.Snapshot
	action := "restore the state"
	clusters := len(plan.Decision.OldClusters)
	switch {
	case clusters > 1:
		action = fmt.Sprintf("replace %d clusters with one, in the state", clusters)
	case r.serves:
		action = "revert a working etcd to its state"
	}

	c := confirmation{
		headline: fmt.Sprintf("Restore of %s on %s: run %s", snapshot.Path, notation.List(plan.Names()), plan.ID()),
		action:   action + " of " + results.SnapshotDate(snapshot, r.now),
		loss:     append([]string{r.lost()}, r.clusterLosses(true)...),
		moves:    r.moves(),
		downtime: r.downtime(),
		wayBack:  wayBackFrom(plan.ID(), plan.Excluded, plan.Decision.OldClusters, r.hasOldData, hints).without(withoutOldData(plan)),
	}
	if r.set != nil {
		c.downtime += "; its clients are not stopped, and can write before the members are checked"
	}
	if r.stored {
		c.loss = append(c.loss, "and all writes since this plan was made")
	}

	r.loss.addTo(&c)
	for _, l := range r.losses {
		c.warn(l.warnings()...)
	}
	c.warn(r.warnings()...)
	return c
}

// moves returns the result of movesTo for all nodes.
func (r clusterPlanReport) moves() string {
	var parts []noderun.Part
	for _, name := range r.plan.Names() {
		parts = append(parts, r.plan.Nodes[name])
	}
	return movesTo(parts...)
}

// movesTo returns where a run moves etcd's data permanently, or "" if its path stays the same on all nodes.
func movesTo(parts ...noderun.Part) string {
	var paths []string
	for _, part := range parts {
		if part.Mode == noderun.ModeManifest && !slices.Contains(paths, part.NewData) {
			paths = append(paths, part.NewData)
		}
	}
	if len(paths) == 0 {
		return ""
	}
	return "moves to " + notation.List(paths) + "; --data-dir-mode=swap keeps the current path"
}

// addTo adds what a restore does to the objects. l may be nil.
func (l *objectLoss) addTo(c *confirmation) {
	if l == nil {
		return
	}
	c.restores = l.counted(func(n kubediff.RestoreCounts) int { return n.Restore })
	c.loss = append(c.loss, l.changes()...)
	if l.byArchive {
		c.loss = append(c.loss, "compared with "+l.With+", which may lack the last writes")
	}
	c.warn(l.warnings()...)
}

// changes returns the objects that a restore removes or reverts. Some of the texts may be empty.
func (l *objectLoss) changes() []string {
	if l.With == "" {
		return []string{"the affected objects are unknown: " + l.Unknown}
	}
	return []string{
		output.Prefixed("removes ", l.namespaces()),
		output.Prefixed("removes ", l.removed()),
		output.Prefixed("reverts ", l.counted(func(n kubediff.RestoreCounts) int { return n.Change })),
		output.Prefixed("the comparison of the objects is incomplete: ", l.Unknown),
	}
}

// warnings returns all that the user has to know besides the loss and the downtime. Some of the texts may be empty.
func (r clusterPlanReport) warnings() []string {
	plan := r.plan
	all := []string{r.pause, r.unschedules, output.Prefixed("Kubernetes ", r.version())}
	if len(plan.Excluded) > 0 {
		all = append(all, "the restore excludes "+notation.List(plan.Excluded))
	}
	if gone := plan.Decision.Destroyed; len(gone) > 0 {
		all = append(all, "you have confirmed that "+notation.List(gone)+" will never start with the old data: reinstall or replace each machine")
	}

	for _, w := range checkWarnings(plan) {
		all = append(all, strings.Join(w.nodes, ", ")+": "+w.Check+": "+strings.ReplaceAll(w.What, "\n", " ")+output.Prefixed("\nhint: ", w.Hint))
	}
	for _, name := range plan.Names() {
		part := plan.Nodes[name]
		all = append(all, output.Prefixed(name+": ", results.ForeignWords(&part)))
	}

	if r.set != nil {
		all = append(all, setWarning(r.set))
	}
	return append(all, plan.Warnings()...)
}

// wayBackFrom returns the way back from a restore. clusters is only set if it replaces several.
func wayBackFrom(run string, excluded []string, clusters []topology.OldCluster, hasOldData bool, hints hint.Target) wayBack {
	if !hasOldData {
		return wayBack{text: "none, because no member's data could be read; the remaining files are kept"}
	}

	back := wayBack{
		text:    "the old data is kept; if it is readable, roll back with:",
		command: hint.Plugin("rollback", run).Switch("to-old-data").List("exclude-node", excluded).For(hints),
	}
	if len(clusters) > 1 {
		back.text = "all old data is kept; to give all nodes the data of " + clusters[0].Name() + ":"
	}
	return back
}

// without returns the way back if these nodes have no old data that can be read.
func (w wayBack) without(nodes []string) wayBack {
	if len(nodes) > 0 && w.command != "" {
		w.text = "the old files are kept; a rollback may fail without readable data on " + notation.List(nodes) + ":"
	}
	return w
}

// hasOldData reports whether any member has data that can be read, or that its etcd locks.
func hasOldData(plane *topology.ControlPlane) bool {
	return slices.ContainsFunc(plane.Nodes, func(n topology.Node) bool { return n.Report != nil && (n.Report.Revision() > 0 || n.Report.Data.InUse) })
}
