package cluster

import (
	"maps"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/recovery"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"
)

// versionWarnings returns the warnings of all nodes about the snapshot's version of Kubernetes, each one once. They still
// apply after the restore.
func versionWarnings(plan *recovery.Plan) (all []preflight.Result) {
	for _, node := range slices.Sorted(maps.Keys(plan.Checks)) {
		if plan.Checks[node] == nil {
			continue
		}
		for _, r := range plan.Checks[node].Results {
			known := slices.ContainsFunc(all, func(other preflight.Result) bool { return other.What == r.What })
			if r.Check == "KubernetesVersion" && r.Severity == preflight.Warning && !known {
				all = append(all, r)
			}
		}
	}
	return all
}

// printVersionWarnings adds the warnings to the result of a restore.
func printVersionWarnings(p *page.Page, warnings []preflight.Result) {
	if len(warnings) > 0 {
		p.Section("The snapshot is from another version of Kubernetes")
	}
	for _, w := range warnings {
		p.Fact("warning", "%s", w.What)
		p.Fact("hint", "%s", w.Hint)
	}
}
