package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// end reports a control plane for which this command has nothing more to do.
func (r *recovering) end(ctx context.Context, last *remedy.Remedy) error {
	plane := last.Plane
	r.report.State = plane.Verdict.State
	r.report.Message = plane.Verdict.Message

	switch {
	case last.EmptyAndAlone():
		return remedy.NoSource(r.fleet, plane)
	case last.Kind != remedy.Nothing:
		r.report.introduced = r.introduced == plane
		r.report.Problems = plane.Findings
		r.report.unquoted = plane.Unquoted()
		r.report.Failures = results.Failures(plane.Nodes)
		r.report.Stake = stakeOf(plane)
		r.report.Runbook = plane.Runbook()
		return mentionQuota(r.handOver(r.manualSteps(plane)...), plane)
	case len(r.report.Remedies) > 0:
		return r.verifyRepair(ctx, plane)
	}
	return r.verifyHealthy(ctx, plane)
}

func (r *recovering) verifyRepair(ctx context.Context, plane *topology.ControlPlane) (err error) {
	r.report.Check, err = prove(ctx, &r.ClusterOptions, r.fleet, "", withHosts(plane, r.ExcludeNode), r.begun)
	if err != nil {
		return output.WithHint(fmt.Errorf("the fix was applied, but is not verified: %w", err), "check again: %s", r.checkCommand())
	}
	r.report.Outcome = outcomeRecovered
	r.addAdvice(ctx, plane)
	return nil
}

// verifyHealthy checks a control plane that needs no remedy. The command check sees more than a survey, such as the
// controllers, and the data of large members. If a check does not pass, it returns the error of check.
func (r *recovering) verifyHealthy(ctx context.Context, plane *topology.ControlPlane) (err error) {
	defer r.Waiting("the nodes to answer, and the members to compare their data")()
	rounds := r.fleet.Rounds("")
	rounds.TryPod = true
	scope := proof.Scope{Excluded: withHosts(plane, r.ExcludeNode), Hints: r.Hints()}
	check := func(ctx context.Context) (*proof.Report, error) { return rounds.Check(ctx, scope) }
	r.report.Check, err = r.awaitLeases(ctx, plane, check)
	if err != nil {
		return err
	}

	if stalled := remedy.Stalled(plane); r.report.Check.Err() != nil && len(stalled) > 0 {
		name := stalled[0].Node
		r.report.State = topology.StateDegraded
		r.report.Message = "etcd on " + name + " does not follow its leader, and the checks fail."
		return r.handOver("# restart etcd on "+name+", or let it rejoin if a restart has not helped, then:", r.again(nil, nil).For(r))
	}

	if err := r.report.Check.Err(); err != nil {
		return r.reportOpenChecks(ctx, plane, err)
	}

	r.report.Outcome = outcomeNothing
	if n := plane.Nodes[0]; n.Report != nil && n.Report.Restored != nil { // the nodes finish an interrupted restore by themselves
		r.report.Message += " The last restore, " + n.Report.Restored.Decision + ", is complete."
	}
	r.addAdvice(ctx, plane)
	return nil
}

// reportOpenChecks reports a control plane whose etcd needs no remedy, and whose checks have ended with err. It returns err.
func (r *recovering) reportOpenChecks(ctx context.Context, plane *topology.ControlPlane, err error) error {
	r.report.Outcome = outcomeManual
	r.report.describeOpenChecks(err)
	r.report.Next = append(r.report.Next, r.checkCommand())
	r.addAdvice(ctx, plane)
	return err
}

// describeOpenChecks sets the state and the message for checks that have ended with err, although etcd is healthy.
func (r *recoveryReport) describeOpenChecks(err error) {
	r.State = topology.StateUnknown
	if errors.Is(err, proof.ErrFailed) {
		r.State = topology.StateDegraded
	}
	r.Message = "etcd needs no repair, but some checks have not passed, and recover has no fix for them."
	if at := slices.IndexFunc(r.Check.Results, func(c proof.Result) bool { return c.State == proof.Failed }); at >= 0 {
		r.Message = strings.TrimSuffix(r.Check.Results[at].Evidence, ".") + ". " + r.Message
	}
}

// addAdvice adds the findings and steps of status for a healthy control plane, and the command that uses the backup.
func (r *recovering) addAdvice(ctx context.Context, plane *topology.ControlPlane) {
	r.report.Problems = slices.Concat(remainingProblems(plane), r.backupProblems(ctx, plane))
	if url := archivers.EndedURL(plane); url != "" {
		r.report.Next = append(r.report.Next, hint.Plugin("archive install", url).For(r))
	}

	offer := r.newerBackupSteps(plane)
	if r.Backup != "" && len(offer) == 0 {
		offer = []string{"# only to go back in time:", hint.Plugin("restore", r.Backup).For(r)}
	}
	r.report.Next = append(r.report.Next, offer...)
}

// remainingProblems returns the findings, except those that only repeat --exclude-node.
func remainingProblems(plane *topology.ControlPlane) []topology.Finding {
	return slices.DeleteFunc(slices.Clone(plane.Findings), func(f topology.Finding) bool { return f.Kind == topology.Excluded })
}

// backupOfOtherCA is the kind of finding for an argument that has none of the nodes' CAs.
const backupOfOtherCA topology.Kind = "backup-of-another-ca"

// backupProblems returns a finding if the user has named a local backup with another CA than the nodes have.
func (r *recovering) backupProblems(ctx context.Context, plane *topology.ControlPlane) []topology.Finding {
	if r.local == nil {
		return nil
	}

	other, err := remedy.HasOtherCA(ctx, plane, &r.given.Input)
	if err != nil {
		r.Say("warning: the CA of %s is not known: %v", r.Backup, err)
		return nil
	}
	if !other {
		return nil
	}

	return []topology.Finding{{
		Kind:    backupOfOtherCA,
		Message: "the backup is from a cluster with another CA, unless you have replaced the CA since then",
		Resolve: "its workers and tokens need the old CAs: " + hint.Help("control-plane-lost").String(),
	}}
}

// newerBackupSteps returns the advice for a backup of these members that has a higher revision than they do, or nil.
func (r *recovering) newerBackupSteps(plane *topology.ControlPlane) []string {
	if r.local == nil || r.local.Revision <= plane.Highest() {
		return nil
	}
	listed := func(n topology.Node) bool { return n.Member != nil && slices.Contains(r.local.Members, n.Member.ID) }
	if !slices.ContainsFunc(plane.Nodes, listed) {
		return nil
	}
	return []string{
		fmt.Sprintf("# the backup has revision %d, but the cluster only has %d", r.local.Revision, plane.Highest()),
		"# unless it was rolled back on purpose, see what a restore would change:",
		hint.Plugin("plan", r.Backup).For(r),
	}
}

// reviewRestore adds the problems that remain after a complete restore, which its checks do not cover.
func (r *recovering) reviewRestore(ctx context.Context) {
	wasLarge := slices.ContainsFunc(r.latest.Nodes, func(n topology.Node) bool { return n.Report != nil && n.Report.Data.QuotaUse > 0.5 })
	needsNewPods := r.fleet.Set != nil // the survey of a StatefulSet is only worth them for a database that may be full
	worthSurveying := !needsNewPods || wasLarge
	if r.report.Outcome != outcomeRecovered || !worthSurveying {
		return
	}

	r.ExcludeNode = slices.DeleteFunc(slices.Clone(r.ExcludeNode), r.wasOnlyAdded)
	next, err := r.await(ctx, fleet.SurveyRequest{}, 0, func(*remedy.Remedy) bool { return true })
	if err != nil {
		r.Say("warning: it is not known whether the restored cluster has other problems: %v", err)
		return
	}

	if next.Kind != remedy.Compact {
		r.report.Problems = remainingProblems(next.Plane)
		if next.Kind != remedy.Nothing && len(r.report.Problems) > 0 {
			fix := []string{"# to fix the remaining problems:", hint.Plugin("recover").List("exclude-node", r.ExcludeNode).For(r)}
			r.report.Next = append(fix, r.report.Next...)
		}
		return
	}

	r.report.Warning = fullDatabase(next.Plane)
	compact := []string{"# to compact and defragment the database:", hint.Plugin("recover").List("exclude-node", r.ExcludeNode).For(r)}
	r.report.Next = append(compact, r.report.Next...)
}

// wasOnlyAdded reports whether a node was a member without a name and without a host. No survey knows it after a restore.
func (r *recovering) wasOnlyAdded(name string) bool {
	n := r.latest.Node(name)
	return n != nil && n.Host == "" && n.Member != nil && n.Member.Name == ""
}

func (r *recovering) checkCommand() string {
	return hint.Plugin("check").List("exclude-node", r.ExcludeNode).For(r)
}

// kubeconfigTime is how long the report waits for an API server that is known to be ready.
const kubeconfigTime = 5 * time.Second

// tryKubeconfig returns why the user's kubectl does not work, or "". The checks use the credentials of the nodes.
func (r *recovering) tryKubeconfig(ctx context.Context) string {
	if r.fleet.Set != nil || !hasAPIServer(r.latest) || !r.HasKubeconfig() {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, kubeconfigTime)
	defer cancel()
	_, err := r.fleet.AskKubernetes(ctx)
	return notation.ErrorField(err)
}
