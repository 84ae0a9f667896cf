package cluster

import (
	"maps"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// checkWarning is a warning of a preflight check, with the nodes that report it.
type checkWarning struct {
	preflight.Result
	nodes []string
}

// checkWarnings returns the warnings of all nodes, each one once. It omits those of withoutOldData.
func checkWarnings(plan *clusterrestore.Plan) (all []checkWarning) {
	for _, node := range slices.Sorted(maps.Keys(plan.Checks)) {
		if plan.Checks[node] == nil {
			continue
		}

		for _, r := range plan.Checks[node].Results {
			if r.Severity != preflight.Warning || r.NoOldData {
				continue
			}

			at := slices.IndexFunc(all, func(w checkWarning) bool { return w.What == r.What && w.Hint == r.Hint })
			if at < 0 {
				all = append(all, checkWarning{r, []string{node}})
			} else {
				all[at].nodes = append(all[at].nodes, node)
			}
		}
	}
	return all
}

// withoutOldData returns the nodes whose old data is missing or unreadable. That only matters for a rollback.
func withoutOldData(plan *clusterrestore.Plan) (nodes []string) {
	for _, node := range slices.Sorted(maps.Keys(plan.Checks)) {
		report := plan.Checks[node]
		if report != nil && slices.ContainsFunc(report.Results, func(r preflight.Result) bool { return r.NoOldData }) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// oldDataNotes returns what the nodes of withoutOldData report.
func oldDataNotes(plan *clusterrestore.Plan) (notes []string) {
	for _, node := range withoutOldData(plan) {
		for _, r := range plan.Checks[node].Results {
			if r.NoOldData {
				notes = append(notes, r.What)
			}
		}
	}
	return notes
}

// routineNotes returns the notes of a plan that are not warnings.
func routineNotes(plan *clusterrestore.Plan) []string {
	warnings := plan.Warnings()
	return slices.DeleteFunc(slices.Clone(plan.Notes), func(note string) bool { return slices.Contains(warnings, note) })
}

// versionWarnings returns the warnings about the snapshot's version of Kubernetes. They still apply after the restore.
func versionWarnings(plan *clusterrestore.Plan) (all []preflight.Result) {
	for _, w := range checkWarnings(plan) {
		if w.Check == "KubernetesVersion" {
			all = append(all, w.Result)
		}
	}
	return all
}

// printVersionWarnings adds the warnings to the result of a restore.
func printVersionWarnings(p *output.Page, warnings []preflight.Result) {
	if len(warnings) > 0 {
		p.Section("The snapshot is from another version of Kubernetes")
	}
	for _, w := range warnings {
		p.Fact("Warning:", "%s", w.What)
		p.Fact("Hint:", "%s", w.Hint)
	}
}
