package results

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// RebuildPlan contains the plan for the first machine of the cluster, and the plans for the machines
// that join it.
type RebuildPlan struct {
	*noderebuild.Plan
	Join []*noderebuild.Plan `json:"-"`
}

// Words returns the result as text for the user.
func (r RebuildPlan) Words() string {
	var p output.Page
	p.Section("The cluster will be rebuilt on %s, at %s", r.Member, r.Address)
	p.Fact("Snapshot:", "%s", r.Snapshot)
	p.Fact("CA:", "%s", r.PKI)
	if r.Certificates != "" {
		p.Fact("Certificates:", "%s", r.Certificates)
	}
	p.Fact("Kubernetes:", "%s", r.Version)
	p.Fact("API server:", "%s, for all nodes", r.Server())
	p.Fact("Data:", "%s", r.DataDir)

	for _, path := range r.Stays {
		p.Fact("Kept file:", "%s, although it differs from the backup", path)
	}
	printManualChanges(&p, "Kept edits:", r.Carried, func(what string) string { // the values are in the configuration
		name, _, _ := strings.Cut(what, "=")
		return name
	})
	printManualChanges(&p, "Lost edits:", r.Lost, func(what string) string { return what })

	p.Fact("Old Nodes:", "all other control-plane Nodes are deleted")
	for _, m := range r.Join {
		p.Fact("Joining node:", "%s, at %s", m.Member, m.Address)
	}
	PrintWorkerSteps(&p, r.Plan)
	return p.String()
}

// printManualChanges adds the manual changes in the manifests of the old control plane.
func printManualChanges(p *output.Page, name string, changes map[string][]string, text func(what string) string) {
	for _, component := range slices.Sorted(maps.Keys(changes)) {
		var all []string
		for _, what := range changes[component] {
			all = append(all, text(what))
		}
		p.Fact(name, "%s: %s", component, strings.Join(slices.Compact(all), ", "))
	}
}

// PrintWorkerSteps adds the commands for workers that still use the old address of the API server.
func PrintWorkerSteps(p *output.Page, plan *noderebuild.Plan) {
	if plan.WasAt == "" {
		return
	}
	p.Section("Workers use the API server at %s. When the new API server is ready, run on each worker:", plan.WasAt)
	p.Command("sed -i 's#server: .*#server: " + plan.Server() + "#' " + nodesetup.DefaultKubeletKubeconfig)
	p.Command("systemctl restart kubelet")
	p.Line("Your own kubeconfig contains the old address, too.")
}

// PrintKubeconfig adds how the user gets a kubeconfig for a rebuilt cluster.
func PrintKubeconfig(p *output.Page) {
	p.Section("For kubectl and the next commands, use a copy of %s of a new machine. Your old kubeconfig works, too, if the API server has its old address.", nodesetup.AdminConfig)
}

// PrintArchiveAgain adds the command that installs archivers on the new machines, if the cluster had an
// archive. The target has these machines.
func PrintArchiveAgain(p *output.Page, url string, t hint.Target) {
	if url == "" {
		return
	}
	if dir, _ := bucket.Directory(url); dir != "" && !path.IsAbs(dir) { // a copy on this machine
		url = "" // the command then takes the URL from the restored DaemonSet
	}

	p.Section("The cluster is not archived until archivers run on the new machines:")
	p.Command(hint.Plugin("archive install", url).For(t))
}
