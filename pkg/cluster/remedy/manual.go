package remedy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
)

// This file has the steps for the actions that recover leaves to the user.

// ReplacesSteps reports whether recover is the only next step, because it would do or await what otherwise needs a shell.
func (r *Remedy) ReplacesSteps() bool {
	return r.Kind == Act || r.Kind != Manual && needsShell(r.Plane.Decision().Actions)
}

// needsShell reports whether some of the actions have no other command of this program than recover.
func needsShell(actions []decision.Action) bool {
	return slices.ContainsFunc(actions, func(a decision.Action) bool {
		return nodefix.Knows(a.Kind) || a.Is(decision.Unlock, decision.StopRestarts, decision.Compact, decision.Defragment)
	})
}

// Steps returns the steps for actions that recover does not carry out now. Where a guard refuses one, a note says why.
// tried has the actions that the nodes have refused, or have begun.
func Steps(plane *topology.ControlPlane, actions []decision.Action, tried ...*Action) (steps []topology.Step) {
	var conditional bool  // a note has already left the decision to the user
	var deferred []string // nodes whose further actions are for the next recover
	for _, a := range actions {
		conditional = conditional || a.Is(decision.Note, decision.LastResort)
		own := plane.StepsOf(a)
		if !nodefix.Knows(a.Kind) || a.Is(decision.Remove) {
			steps = append(steps, own...)
			continue
		}

		at := slices.IndexFunc(tried, func(t *Action) bool { return t.Decided() == a })
		why := (&Remedy{Plane: plane}).check(a)
		refusal := topology.Step{Do: topology.DoNote, Arg: fmt.Sprintf("recover does not do this%s, because %v. If you accept that", onNode(a), why)}
		hasCommand := len(own) > 0 && own[0].Do != topology.DoRecover
		switch {
		case at >= 0 && tried[at].Result == Done, slices.Contains(deferred, a.Node):
		case hasCommand && (why == nil || conditional || errors.Is(why, errNoAccess) || slices.Contains(steps, refusal)):
			steps = append(steps, own...)
		case hasCommand:
			steps = slices.Concat(steps, []topology.Step{refusal}, own)
		case at >= 0: // the report has the node's error, with its hint
			deferred = append(deferred, a.Node)
		case why == nil: // it has to wait for an earlier step
			deferred = append(deferred, a.Node)
			steps = append(steps, own...)
		default:
			deferred = append(deferred, a.Node)
			refusal.Arg += ", " + strings.TrimSpace(string(a.Kind)+" "+a.Arg) + " yourself, then"
			steps = append(steps, refusal, topology.Step{Do: topology.DoStatus})
		}
	}
	if len(steps) == 0 && len(actions) > 0 {
		return []topology.Step{{Do: topology.DoStatus}}
	}
	return slices.Compact(steps)
}

func onNode(a decision.Action) string { return strings.TrimSuffix(" on "+a.Node, " on ") }

// WithoutRejoins returns the steps of the decision for a user of recover. A new diagnosis takes the place of the rejoin of each
// named host, because only recover shows the data that a rejoin sets aside. A rejoin that recover refuses stays.
func WithoutRejoins(plane *topology.ControlPlane, tried ...*Action) []topology.Step {
	var actions []decision.Action
	for _, a := range plane.Decision().Actions {
		if n := plane.Node(a.Node); a.Is(decision.Rejoin) && n != nil && n.Host != "" {
			if last := len(actions) - 1; last >= 0 && actions[last] == (decision.Action{Kind: decision.StartKubelet, Node: a.Node}) {
				actions = actions[:last] // recover starts it when the old etcd is disabled
			}
			a = decision.Action{Kind: decision.Status}
		}
		actions = append(actions, a)
	}
	return Steps(plane, actions, tried...)
}
