package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// giveUp finds out whether the user gives up the machines that keep recover from going on. It reports whether the next
// diagnosis leaves out or removes one.
func (r *recovering) giveUp(ctx context.Context, last *remedy.Remedy) (bool, error) {
	if last.Kind != remedy.Manual || r.fleet.Set != nil || r.failed {
		return false, nil
	}
	if without := remedy.RestoreWithout(last.Plane); without != nil {
		return r.giveUpForRestore(ctx, last.Plane, without)
	}
	if without := remedy.WithoutUnasked(last.Plane); without != nil {
		return r.giveUpForRestore(ctx, last.Plane, without)
	}
	return r.giveUpMembers(ctx, last.Plane)
}

// mayAsk reports whether recover can ask a question that it has not asked before.
func (r *recovering) mayAsk() bool { return !r.DryRun && !r.declined && output.CanAsk(r.Streams) }

// giveUpMembers asks for each member that may be gone, while the others have a quorum. It skips those that accept connections.
func (r *recovering) giveUpMembers(ctx context.Context, plane *topology.ControlPlane) (named bool, err error) {
	removals := remedy.Removals(plane)
	if !r.mayAsk() || len(removals.Actions) == 0 {
		return false, nil
	}

	for _, a := range removals.Actions { // one at a time, because a refusal would drop the later ones
		one := &remedy.Remedy{Plane: plane, Actions: []*remedy.Action{a}}
		if refused := one.Preview(ctx, r.fleet); len(refused) > 0 {
			continue
		}

		n := plane.Node(a.Node)
		gone, err := r.askGone(ctx, plane, n, "remove its member from the cluster")
		if err != nil {
			return false, err
		}
		if gone {
			r.Destroyed = append(slices.Clone(r.Destroyed), n.MemberName())
			named = true
		}
	}
	return named, nil
}

// giveUpForRestore leaves out the nodes that block a restore, if the user gives up all of them. A node that was reset
// needs no answer, unless the old cluster could continue with it.
func (r *recovering) giveUpForRestore(ctx context.Context, plane *topology.ControlPlane, without *remedy.Without) (bool, error) {
	open, mustBeDestroyed := without.Open(plane)
	answersOddly := slices.ContainsFunc(open, func(n *topology.Node) bool { return n.Report != nil && !n.Wiped() })
	if len(open) > 0 && !r.mayAsk() || answersOddly || r.leftOut {
		return false, nil
	}

	exclude, destroyed := slices.Concat(r.ExcludeNode, without.Exclude), slices.Concat(r.Destroyed, without.Destroyed)
	request := fleet.SurveyRequest{Choice: topology.Choice{Exclude: exclude, Destroyed: destroyed}, Backup: r.local}
	then, err := r.fleet.Survey(ctx, request)
	if err != nil {
		return false, err
	}
	restores := then.Decision().Goal == decision.ToRestore && remedy.Choose(then, r.Backup != "").Kind.Acts()
	if !restores { // the answers would not help
		return false, nil
	}

	for _, n := range open {
		effect := "restore the cluster without it. It must not boot with its old data afterwards"
		if plane.Unstarted(n) {
			effect = "restore the cluster without that member"
		}
		if slices.Contains(mustBeDestroyed, n) {
			effect = "assert that its disk is destroyed, and to restore the cluster without it. If it runs again, you get a split brain"
		}
		if gone, err := r.askGone(ctx, plane, n, effect); !gone {
			return false, err
		}
	}

	r.ExcludeNode, r.Destroyed = exclude, destroyed
	r.leftOut = true
	return true, nil
}

// askGone asks whether a node is gone permanently. Only its typed name means yes. effect continues "Type its name to".
func (r *recovering) askGone(ctx context.Context, plane *topology.ControlPlane, n *topology.Node, effect string) (bool, error) {
	var p output.Page
	if r.introduced != plane {
		r.introduced = plane
		p.Fold("", "  ", strings.ToUpper(plane.Verdict.State)+": "+plane.Verdict.Message)
		p.Raw("")
	}
	question := "Is " + n.Name + " gone for good?"
	switch {
	case n.Wiped():
		question = "A kubeadm join in progress looks like a reset. " + question
	case n.Report != nil:
		question = "Do you give up the data of " + n.Name + "?"
	}
	p.Line("%s Type its name to %s. Any other answer changes nothing.", question, effect)
	fmt.Fprint(r.Streams.ErrOut, p.String())

	answer, err := output.Ask(ctx, r.Streams, "Name:")
	gone := err == nil && answer == n.Name
	r.declined = r.declined || !gone
	return gone, err
}
