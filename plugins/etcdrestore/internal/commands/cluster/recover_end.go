package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/remedy"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// end reports a control plane for which this command has nothing more to do.
func (r *recovering) end(ctx context.Context, last *remedy.Remedy) error {
	plane := last.Plane
	r.report.State = plane.Verdict.State
	r.report.Message = plane.Verdict.Message
	switch {
	case last.Kind != remedy.Nothing:
		r.report.Problems = plane.Findings
		r.report.Runbook = plane.Runbook()
		return r.handOver(r.manualSteps(plane)...)
	case len(r.report.Remedies) > 0:
		return r.verifyRepair(ctx, plane)
	}
	return r.verifyHealthy(ctx, plane)
}

func (r *recovering) verifyRepair(ctx context.Context, plane *topology.ControlPlane) (err error) {
	r.report.Check, err = prove(ctx, &r.ClusterOptions, r.fleet, "", withHosts(plane, r.ExcludeNode), r.begun)
	if err != nil {
		return output.WithHint(fmt.Errorf("the work is done, but not verified: %w", err), "check again: %s", r.checkCommand())
	}
	r.report.Outcome = outcomeRecovered
	return nil
}

// verifyHealthy checks a control plane that needs no remedy. The command check sees more than a survey, such as the
// controllers, and the data of large members. Its failures do not change the exit code, because etcd serves.
func (r *recovering) verifyHealthy(ctx context.Context, plane *topology.ControlPlane) (err error) {
	defer r.Waiting("the nodes to answer, and the members to compare their data")()
	r.report.Check, err = r.fleet.Check(ctx, "", proof.Scope{Excluded: withHosts(plane, r.ExcludeNode), Hints: r.Hints()})
	if err != nil {
		return err
	}
	r.report.Outcome = outcomeNothing
	if n := plane.Nodes[0]; n.Report != nil && n.Report.Restored != nil { // the nodes finish an interrupted restore by themselves
		r.report.Message += " The last restore, " + n.Report.Restored.Decision + ", is complete."
	}
	if r.report.Check.Err() != nil {
		r.report.Next = append(r.report.Next, r.checkCommand())
	}
	if r.Backup != "" {
		r.report.Next = append(r.report.Next, "# only to go back in time:", r.Command("run "+output.Quote(r.Backup)))
	}
	return nil
}

func (r *recovering) checkCommand() string {
	return r.Command("check" + listFlag("exclude-node", r.ExcludeNode))
}

// kubeconfigTime is how long the report waits for an API server that is known to be ready.
const kubeconfigTime = 5 * time.Second

// tryKubeconfig returns why the user's kubectl does not work, or "". The checks use the credentials of the nodes.
func (r *recovering) tryKubeconfig(ctx context.Context) string {
	if r.fleet.Set != nil || !hasAPIServer(r.latest) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, kubeconfigTime)
	defer cancel()
	_, err := r.fleet.AskKubernetes(ctx)
	return jsonfield.Error(err)
}
