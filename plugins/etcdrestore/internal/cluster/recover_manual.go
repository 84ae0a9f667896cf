package cluster

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// handOver ends the command with steps for the user.
func (r *recovering) handOver(steps ...string) error {
	r.report.Outcome = remedy.NeedsPerson
	r.report.Next = steps
	r.report.hints = r.Hints()
	return output.WithHint(remedy.ErrManual, "follow the printed steps, and then run recover again")
}

// mentionQuota replaces the hint of handOver if the steps lead to a restore that etcd's quota would refuse.
func mentionQuota(err error, plane *topology.ControlPlane) error {
	s := plane.Verdict.Salvage
	if _, advised := remedy.RestoreWithout(plane); s == nil || !advised || plane.Node(s.From).Report.Data.QuotaUse < 1 {
		return err
	}
	return output.WithHint(remedy.ErrManual, "raise --quota-backend-bytes on each member before a restore, because the database is full; then follow the printed steps")
}

// manualSteps returns the advice of status. Where that asks the nodes again or leaves some out, it has this command instead.
func (r *recovering) manualSteps(plane *topology.ControlPlane, tried ...decision.Step) []string {
	steps := deniedSteps(r.fleet.Why, r.Hints())
	advisor := r.advisor()
	if r.fleet.Set != nil {
		return append(steps, advisor.Commands(plane)...)
	}

	remaining := decision.Reader{AfterRecover: true, Tried: tried}.List(plane.Decision().Steps)
	return slices.Concat(steps, advisor.CommandsFor(plane, remaining), r.giveUpSteps(plane), advisor.restoreAllSteps(plane, r.Backup))
}

// advisor writes commands that repeat recover instead of status.
func (r *recovering) advisor() advice {
	return advice{ClusterOptions: &r.ClusterOptions, again: r.again}
}

// giveUpSteps returns the command without the hosts that do not answer, and that neither etcd nor Kubernetes lists.
func (r *recovering) giveUpSteps(plane *topology.ControlPlane) []string {
	var hosts []string
	for _, n := range plane.Nodes {
		if n.State == topology.Unreached && n.Member == nil && n.Ready == nil && !n.Excluded {
			hosts = append(hosts, n.Name)
		}
	}
	if len(hosts) == 0 || plane.Verdict.State != topology.StateDegraded {
		return nil
	}
	return []string{"# " + plane.GoneCondition(hosts) + ":", r.again(hosts, nil).For(r)}
}

// again returns this command with its argument and the nodes that it leaves out, and with these in addition.
func (o *RecoverOptions) again(exclude, destroyed []string) hint.Command {
	distinct := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	return hint.Plugin("recover", o.Backup).Flag("data-dir-mode=", o.Mode).
		List("exclude-node", distinct(o.ExcludeNode, exclude)).List("assert-destroyed", distinct(o.Destroyed, destroyed))
}
