package nodefix

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// row connects a type of action with its work on the node.
type row struct {
	zero   decision.Action
	decode func(json.RawMessage) (decision.Action, error)

	// plan changes nothing. All previews precede the first action, so only Plan.Do may rely on the effect of an earlier one.
	plan func(context.Context, *Node, decision.Action) (*Plan, error)
}

func table() []row {
	return []row{
		rowOf(planRuntime),
		rowOf(planKubeletStart),
		rowOf(planKubeletRestart),
		rowOf(planEtcdStart),
		rowOf(planRestart),
		rowOf(planLeftover),
		rowOf(planPull),
		rowOf(planOtherUnit),
		rowOf(planEtcdStop),
		rowOf(planPreflight),

		rowOf(planSwap),
		rowOf(planKernel),
		rowOf(planKubeletConfig),
		rowOf(planHostname),
		rowOf(planOwner),
		rowOf(planMoveAside),
		rowOf(planRenewal),
		rowOf(planCertificate),
		rowOf(oneAtATime(planManifest)),
		rowOf(oneAtATime(planRevert)),
		rowOf(oneAtATime(planStray)),
		rowOf(oneAtATime(planFlag)),
		rowOf(oneAtATime(planDataDir)),
		rowOf(planAddress),

		rowOf(planRemoval),
		rowOf(planDisarm),
		rowOf(planPeerURL),
		rowOf(planPublishAddress),
		rowOf(planPublishDataDir),
		rowOf(planMark),
		rowOf(planEvents),
	}
}

// planner returns the plan for an action of the type A, or the reason why the node has none.
type planner[A decision.Action] = func(context.Context, *Node, A) (*Plan, error)

func rowOf[A decision.Action](plan planner[A]) row {
	var zero A
	return row{
		zero: zero,

		decode: func(fields json.RawMessage) (decision.Action, error) {
			var action A
			err := json.Unmarshal(fields, &action)
			return action, err
		},
		plan: func(ctx context.Context, n *Node, a decision.Action) (*Plan, error) {
			action, _ := a.(A) // rowNamed has chosen the row by the name of its type
			return plan(ctx, n, action)
		},
	}
}

// oneAtATime lets a plan that restarts a program end when the node's member still serves, or does again. So members restart one
// at a time.
func oneAtATime[A decision.Action](plan planner[A]) planner[A] {
	return func(ctx context.Context, n *Node, a A) (*Plan, error) {
		p, err := plan(ctx, n, a)
		r := n.Report
		servesWithOthers := r.Role.HasEtcd() && r.Health.Serves && len(r.Data.Members) > 1
		if err == nil && len(p.Programs) > 0 && servesWithOthers {
			p.then(func(ctx context.Context) error { return await(ctx, n.checkServes) })
		}
		return p, err
	}
}

// rowNamed returns the row for the name of an action.
func rowNamed(name string) (row, error) {
	rows := table()
	at := slices.IndexFunc(rows, func(r row) bool { return r.zero.Traits().Name == name })
	if at < 0 {
		return row{}, fmt.Errorf("%q is not an action of a node", name)
	}
	return rows[at], nil
}
