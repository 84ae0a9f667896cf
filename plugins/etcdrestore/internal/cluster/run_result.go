package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// finish returns the result of a run. If the run is complete, it checks the control plane. If the run
// has ended, it removes the copied files from the nodes.
func finish(ctx context.Context, o *cli.ClusterOptions, f *fleet.Fleet, result *clusterrestore.Result, plan *clusterrestore.Plan, plane *topology.ControlPlane, backup *scheduledBackup, err error) (ending, error) {
	if result == nil {
		return ending{}, err
	}

	var excluded []string
	if plan != nil {
		excluded = plan.Excluded
	}
	r := newClusterResult(result, excluded, o.Hints())
	r.Downgrade = result.Downgrade
	r.kubelets = &clusterrestore.Kubelets{Unknown: "they were not listed before this command"}
	if plan != nil {
		r.kubelets = plan.Kubelets
		r.versions = versionWarnings(plan)
		r.destroyed = plan.Decision.Destroyed
	}

	r.plane = plane
	r.managed = managedCluster(plane, plan)
	r.onlyEtcd = r.Ready == nil && (plan == nil || plan.Decision.Snapshot.Kubernetes == "")
	if f.Set != nil {
		r.onlyEtcd = true
		r.inSet = true
		r.paused = f.Set.Reconcilers()
	}

	r.rejoin = func(name string) string { return advice{ClusterOptions: o}.Rejoin(plane, name) }
	r.change = func(args string) string { return advice{ClusterOptions: o}.changeCluster(plane, args) }

	if err == nil && r.Outcome == string(journal.Complete) {
		o.Archives.RemoveDownloads()
		if plan == nil && !r.inSet { // resumed: the nodes have the list
			excluded = f.LeftOut(ctx, result.Run)
			r.Excluded = notation.ListField(excluded)
		}

		r.Check, err = prove(ctx, o, f, result.Run, f.Scope(plane, excluded).Excluded, result.Stopped)
		if err != nil {
			again := hint.Plugin("check", result.Run).Flag("exclude-node", excluded...)
			err = output.WithHint(fmt.Errorf("the restore is complete, but not verified: %w", err), "check again: %s", again.For(o))
		}
		if backup.isRemoved(ctx, o) {
			r.Unarchived = backup.url
			r.Reinstall = backup.install.For(o)
		}
	}

	switch {
	case errors.Is(err, clusterrestore.ErrNothingStopped):
		var p output.Page
		p.Line("The files on the nodes are kept for the next attempt. To remove them:")
		p.Command(hint.Plugin("cleanup").For(o))
		fmt.Fprint(o.Streams.ErrOut, p.String())
	case r.over():
		f.Sweep(context.WithoutCancel(ctx))
	}

	if err != nil && r.Check == nil {
		if r.Stopped != nil { // else the error contains everything
			cli.Show(o.Streams, r)
		}
		return ending{}, err
	}
	return ending{r, "run " + result.Run + " is finished"}, err
}

// clusterResult is the output of run -o json.
type clusterResult struct {
	cli.TypeMeta
	Run             string              `json:"run"`
	Outcome         string              `json:"outcome"` // complete, rolled back, mixed
	Stopped         *time.Time          `json:"stopped,omitempty"`
	Ready           *time.Time          `json:"ready,omitempty"`
	DowntimeSeconds float64             `json:"downtimeSeconds,omitempty"` // from the first stop until the first API server was ready
	Nodes           []nodeapi.RunStatus `json:"nodes"`
	Excluded        []string            `json:"excluded"`
	Check           *proof.Report       `json:"check,omitempty"`
	Unarchived      string              `json:"unarchived,omitempty"` // URL of an archive whose archivers or CronJobs are not in the snapshot
	Reinstall       string              `json:"reinstall,omitempty"`  // command that installs them again
	Downgrade       string              `json:"downgrade,omitempty"`  // version of Kubernetes to which the run takes the control plane back

	kubelets  *clusterrestore.Kubelets
	versions  []preflight.Result        // warnings of the plan about the snapshot's version of Kubernetes
	destroyed []string                  // excluded nodes that the user named as destroyed
	plane     *topology.ControlPlane    // before the restore; nil if it is not known
	onlyEtcd  bool                      // neither the nodes nor the snapshot show that Kubernetes uses this etcd
	inSet     bool                      // etcd runs in a StatefulSet
	paused    []error                   // its reconcilers, with their commands
	managed   *nodesetup.ManagedCluster // nil unless Cluster API manages the machines
	hints     hint.Target
	change    func(args string) string // returns a kubectl command that changes the cluster
	rejoin    func(node string) string
}

func newClusterResult(r *clusterrestore.Result, excluded []string, hints hint.Target) clusterResult {
	c := clusterResult{
		TypeMeta: cli.Kind("ClusterRestore"), Run: r.Run, Nodes: r.Nodes, Excluded: notation.ListField(excluded),
		Stopped: notation.TimeField(r.Stopped), Ready: notation.TimeField(r.Ready), hints: hints,
	}

	for i, n := range r.Nodes {
		switch {
		case i == 0:
			c.Outcome = n.Outcome
		case n.Outcome != c.Outcome:
			c.Outcome = "mixed"
		}
	}
	if c.Outcome == "" {
		c.Outcome = "mixed"
	}

	if r.Ready.After(r.Stopped) && !r.Stopped.IsZero() {
		c.DowntimeSeconds = r.Ready.Sub(r.Stopped).Seconds()
	}
	return c
}

// over reports whether the run has ended on every node.
func (r clusterResult) over() bool {
	return r.Outcome == string(journal.Complete) || r.Outcome == string(journal.RolledBack)
}

func (r clusterResult) Words() string {
	var p output.Page
	switch r.Outcome {
	case string(journal.Complete):
		r.printRemainingWork(&p)
		r.printRestored(&p)
		return p.String()
	case string(journal.RolledBack):
		p.Line("Rolled back: run %s", r.Run)
	default:
		p.Line("Not finished: run %s", r.Run)
	}

	for _, n := range r.Nodes {
		p.Fact(n.Node, "%s", nodeWords(n))
	}
	p.Fact("Downtime:", "%s", r.downtime())
	return p.String()
}

// downtime returns how long the clients were interrupted, or "" if that is unknown.
func (r clusterResult) downtime() string {
	until := "an API server was ready"
	switch {
	case r.DowntimeSeconds == 0:
		return ""
	case r.inSet:
		until = "all members were healthy"
	case r.Outcome == string(journal.RolledBack): // the old cluster may not have worked
		until = "the rollback had ended"
	}
	return fmt.Sprintf("%.0f s, until %s", r.DowntimeSeconds, until)
}

// printRemainingWork adds what a complete restore leaves to the user. Usually, that is nothing.
func (r clusterResult) printRemainingWork(p *output.Page) {
	r.restartOthers(p)
	if len(r.paused) > 0 {
		p.Line("If you have paused Argo CD or Flux, resume it.")
	}
	r.bringBack(p)
	results.PrintResume(p, r.managed)
	printVersionWarnings(p, r.versions)
	printKubelets(p, r.kubelets, r.Downgrade)
	if r.Unarchived != "" {
		p.Section("The restore has removed or changed the scheduled backup. To bring it back:")
		p.Command(r.Reinstall)
	}
}

// printRestored adds the end of a complete restore.
func (r clusterResult) printRestored(p *output.Page) {
	checks := "(not verified)"
	if r.Check != nil && r.Check.Err() == nil {
		checks = "(all checks have passed)"
	}

	p.Section("Restored: run %s %s", r.Run, checks)
	printOpenChecks(p, r.Check, "")
	p.Fact("Kubernetes:", "%s", r.Downgrade)
	p.Fact("Downtime:", "%s", r.downtime())

	mayHaveOldData := r.plane == nil || hasOldData(r.plane)
	if back := wayBackFrom(r.Run, r.Excluded, nil, mayHaveOldData, r.hints); back.command != "" {
		p.Line("If the restore was a mistake, roll back to the old data:")
		p.Command(back.command)
	}
	p.Line("When everything works, remove the old data:")
	p.Command(hint.Plugin("prune", r.Run).For(r.hints))
}

// nodeWords describes the result on a node.
func nodeWords(n nodeapi.RunStatus) string {
	text := n.Outcome
	if text == "" {
		text = "unfinished, at step " + n.Phase + "/" + n.Step
	}
	if n.Committed && n.Outcome == "" {
		text += ", committed"
	}
	if n.Ready.After(n.Stopped) && !n.Stopped.IsZero() {
		text += fmt.Sprintf(", ready %.0f s after it was stopped", n.Ready.Sub(n.Stopped).Seconds())
	}
	return output.Joined("; ", text, output.Prefixed("not responding: ", n.Lost), n.Error)
}
