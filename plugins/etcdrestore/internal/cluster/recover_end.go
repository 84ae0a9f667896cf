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
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// This file turns the result of remedy.Recover into the report.

// describe completes the report, and returns the error of the command. err is that of remedy.Recover.
func (r *recovering) describe(ctx context.Context, result *remedy.Report, err error) error {
	r.ExcludeNode = result.Choice.Exclude
	r.Destroyed = result.Choice.Destroyed
	r.report.Outcome = result.Outcome
	r.report.Check = result.Check
	r.report.Refused = result.Refused
	for _, chosen := range result.Remedies {
		r.report.Remedies = append(r.report.Remedies, r.screenOf(chosen))
	}
	if result.Last == nil {
		return err
	}

	plane := result.Last.Plane
	r.report.State = plane.Verdict.State
	r.report.Message = plane.Verdict.Message
	r.protect(result)
	err = r.describeOutcome(ctx, result, err)
	r.report.describeAbsentWorkers()
	return r.describeActions(result, err)
}

// describeAbsentWorkers sets the state that status reports after a success whose checks have accepted absent workers.
func (r *recoveryReport) describeAbsentWorkers() {
	if r.Outcome != remedy.Recovered || r.State == topology.StateDegraded || len(r.Check.NodeProblems) == 0 {
		return
	}
	r.State = topology.StateDegraded
	r.Message = "The control plane works, but not all workers report to it."
}

// describeOutcome adds the problems and the next steps.
func (r *recovering) describeOutcome(ctx context.Context, result *remedy.Report, err error) error {
	switch plane := result.Last.Plane; {
	case errors.Is(err, remedy.ErrNeverWritten):
		return remedy.NoSource(r.fleet, plane)
	case errors.Is(err, remedy.ErrStillFull):
		return r.describeStillFull(plane)
	case result.Restored:
		r.describeRestore(result)
	case result.HandedOver:
		return r.describeManual(plane, result.Tried)
	case result.Stalled != "":
		r.report.State = topology.StateDegraded
		r.report.Message = "etcd on " + result.Stalled + " does not follow its leader, and the checks fail."
		return r.handOver("# restart etcd on "+result.Stalled+", or let it rejoin if a restart has not helped, then:", r.again(nil, nil).For(r))
	case result.Outcome == remedy.NeedsPerson:
		r.report.describeOpenChecks(err)
		r.report.Next = append(r.report.Next, r.checkCommand(r.ExcludeNode))
		r.addAdvice(ctx, plane)
	case result.Outcome == remedy.NothingToDo:
		if n := plane.Nodes[0]; n.Report != nil && n.Report.Restored != nil { // the nodes finish an interrupted restore by themselves
			r.report.Message += " The last restore, " + n.Report.Restored.Decision + ", is complete."
		}
		r.addAdvice(ctx, plane)
	case result.Review != nil && result.Review.Plane.Verdict.State == topology.StateDegraded:
		r.describeRemains(ctx, result.Review.Plane)
	case result.Outcome == remedy.Recovered:
		r.addAdvice(ctx, plane)
	}
	return err
}

// protect tells the user how to protect a damaged database, if the restore that needs it has not begun.
func (r *recovering) protect(result *remedy.Report) {
	for _, chosen := range result.Remedies {
		if len(chosen.Protect) == 0 || len(r.screenOf(chosen).Runs) > 0 {
			continue
		}

		r.Say("Each start of etcd can overwrite data that a repair needs. If you stop here, run:")
		for _, command := range (advice{ClusterOptions: &r.ClusterOptions}).CommandsFor(chosen.Plane, decision.Reader{}.List(chosen.Protect)) {
			fmt.Fprintln(r.Streams.ErrOut, "  "+output.Clean(command))
		}
	}
}

// describeManual reports a control plane for which only a person can do more.
func (r *recovering) describeManual(plane *topology.ControlPlane, tried []decision.Step) error {
	r.report.introduced = r.introduced == plane
	r.report.Problems = plane.Findings
	r.report.unquoted = plane.Unquoted()
	r.report.Failures = results.Failures(plane.Nodes)
	r.report.Stake = stakeOf(plane)
	r.report.Runbook = plane.Runbook()
	return mentionQuota(r.handOver(r.manualSteps(plane, tried...)...), plane)
}

// describeRemains reports what status finds after the removal of a member, whose machine the checks have left out.
func (r *recovering) describeRemains(ctx context.Context, plane *topology.ControlPlane) {
	r.report.State = plane.Verdict.State
	r.report.Message = plane.Verdict.Message
	r.report.Next = advice{ClusterOptions: &r.ClusterOptions}.Commands(plane)
	r.addAdvice(ctx, plane)
	r.report.unquoted = plane.Unquoted()
}

// describeStillFull reports a compaction that has not freed enough space.
func (r *recovering) describeStillFull(plane *topology.ControlPlane) error {
	r.report.Message = "The history is compacted, but " + remedy.ErrStillFull.Error() + "."
	r.report.Runbook = plane.Runbook()
	return r.handOver(
		"# see which keys use the space:",
		hint.Plugin("ls", r.report.Remedies[len(r.report.Remedies)-1].Snapshot).For(r),
		"# delete some with etcdctl, or raise --quota-backend-bytes on each member, then:",
		r.again(nil, nil).For(r),
	)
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

// describeRestore reports a complete restore, and the problems that remain after it.
func (r *recovering) describeRestore(result *remedy.Report) {
	r.report.Next = r.report.Restore.afterwards()
	if result.Outcome == remedy.Recovered {
		r.report.State = ""
		r.report.Message = ""
	}
	if result.Review == nil {
		return
	}

	again := hint.Plugin("recover").List("exclude-node", r.ExcludeNode).For(r)
	if result.Review.Kind == remedy.Compact {
		r.report.Warning = fullDatabase(result.Review.Plane)
		r.report.Next = append([]string{"# to compact and defragment the database:", again}, r.report.Next...)
		return
	}

	plane := result.Review.Plane
	r.report.Problems = remainingProblems(plane)
	if result.Review.Kind != remedy.Nothing && len(r.report.Problems) > 0 && !result.LeftOut { // for those nodes, the steps name status
		r.report.Next = append([]string{"# to fix the remaining problems:", again}, r.report.Next...)
	}
	if v := plane.Verdict; v.State == topology.StateDegraded {
		r.report.State = v.State
		r.report.Message = v.Message
		r.report.unquoted = slices.DeleteFunc(plane.Unquoted(), func(f topology.Finding) bool { return isAnyOf(plane, f.Node, r.ExcludeNode) })
	}
}

// isAnyOf reports whether names includes a node, by its own name, its host or its member.
func isAnyOf(plane *topology.ControlPlane, node string, names []string) bool {
	n := plane.Node(node)
	return n != nil && slices.ContainsFunc(names, func(name string) bool { return plane.Node(name) == n })
}

func (r *recovering) checkCommand(exclude []string) string {
	return hint.Plugin("check").List("exclude-node", exclude).For(r)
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
