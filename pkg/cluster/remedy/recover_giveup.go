package remedy

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// This file asks the user for machines that may be gone. No fact tells a lost machine from one that reboots.

// Question asks whether a node is gone permanently.
type Question struct {
	Plane *topology.ControlPlane
	Node  *topology.Node
	Then  Consequence // of a yes
}

// Consequence is what follows if a node is gone.
type Consequence int

// The consequences.
const (
	RemovesMember    Consequence = iota // from a cluster that has a quorum
	RestoresWithout                     // the node must not boot with its old data afterwards
	AssertsDestroyed                    // and restores without it; the old cluster could continue with its disk
)

// giveUp finds out whether the user gives up the machines that keep Recover from going on. It reports whether the next
// diagnosis leaves out or removes one.
func (r *recovery) giveUp(ctx context.Context, last *Remedy) (bool, error) {
	if last.Kind != Manual || r.InPods || r.failed {
		return false, nil
	}
	if without, advised := RestoreWithout(last.Plane); advised {
		return r.giveUpForRestore(ctx, last.Plane, without)
	}
	if without, mayBeGone := withoutUnasked(last.Plane); mayBeGone {
		return r.giveUpForRestore(ctx, last.Plane, without)
	}
	return r.giveUpMembers(ctx, last.Plane)
}

// mayAsk reports whether there can be a question that was not asked before.
func (r *recovery) mayAsk() bool { return !r.DryRun && !r.declined && r.user.CanAnswer() }

func (r *recovery) isGone(ctx context.Context, q Question) (bool, error) {
	gone, err := r.user.IsGone(ctx, q)
	r.declined = r.declined || !gone
	return gone, err
}

// giveUpMembers asks for each member that may be gone, while the others have a quorum. It skips those that accept connections.
func (r *recovery) giveUpMembers(ctx context.Context, plane *topology.ControlPlane) (named bool, err error) {
	if !r.mayAsk() {
		return false, nil
	}

	for _, n := range plane.Removable() {
		removal := &Remedy{Plane: plane, Actions: []*Action{newAction(removalOf(n))}}
		if n.Asserted() || plane.Performer(removalOf(n)) == nil || len(removal.preview(ctx, r.cluster)) > 0 {
			continue
		}

		gone, err := r.isGone(ctx, Question{Plane: plane, Node: n, Then: RemovesMember})
		if err != nil {
			return false, err
		}
		if gone {
			r.report.Choice.Destroyed = append(slices.Clone(r.report.Choice.Destroyed), n.MemberName())
			named = true
		}
	}
	return named, nil
}

// giveUpForRestore leaves out the nodes that block a restore, if the user gives up all of them. A node that was reset
// needs no answer, unless the old cluster could continue with it.
func (r *recovery) giveUpForRestore(ctx context.Context, plane *topology.ControlPlane, without decision.RestoreWithout) (bool, error) {
	open, mustBeDestroyed := openNodes(plane, without)
	answersOddly := slices.ContainsFunc(open, func(n *topology.Node) bool { return n.Report != nil && !n.Wiped() })
	lacksAnswers := len(open) > 0 && !r.mayAsk()
	if lacksAnswers || answersOddly || r.report.LeftOut {
		return false, nil
	}

	choice := r.report.Choice
	choice.Exclude = slices.Concat(choice.Exclude, without.Exclude)
	choice.Destroyed = slices.Concat(choice.Destroyed, without.Destroyed)
	then, err := r.cluster.Survey(ctx, fleet.SurveyRequest{Choice: choice, Backup: r.Backup})
	if err != nil {
		return false, err
	}
	if !then.Decision().Has(decision.Is[decision.Restore]) || !Choose(then, r.HasBackup).Kind.Acts() { // the answers would not help
		return false, nil
	}

	for _, n := range open {
		q := Question{Plane: plane, Node: n, Then: RestoresWithout}
		if slices.Contains(mustBeDestroyed, n) {
			q.Then = AssertsDestroyed
		}
		if gone, err := r.isGone(ctx, q); !gone {
			return false, err
		}
	}

	r.report.Choice = choice
	r.report.LeftOut = true
	return true, nil
}

// forgetRemoved leaves the machine of a removed member out of the next surveys. A node that still has its etcd rejoins instead.
func (r *recovery) forgetRemoved(plane *topology.ControlPlane, n *topology.Node) {
	choice := &r.report.Choice
	isNode := func(name string) bool { return plane.Node(name) == n || name == n.Member.ID }
	choice.Destroyed = slices.DeleteFunc(slices.Clone(choice.Destroyed), isNode)
	if n.Report != nil && !n.Wiped() && !n.Excluded {
		return
	}

	choice.Exclude = slices.DeleteFunc(slices.Clone(choice.Exclude), isNode) // only the member list may have had that name
	if name := cmp.Or(n.Host, plane.KubeName(n)); name != "" {
		choice.Exclude = append(choice.Exclude, name)
		r.report.Removed = true
	}
}
