package nodefix

import (
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// Preflight is an action that changes nothing. Its preview has the error of those checks of a restore that need no snapshot, so that
// no member is stopped for a restore that the node would refuse.
type Preflight struct {
	Mode   string   // of the data directory; may be ""
	Ignore []string // the checks whose errors do not count
}

// Traits implements decision.Action.
func (Preflight) Traits() decision.Traits {
	return decision.Traits{Name: "preflight", By: decision.OwnNode}
}

func planPreflight(ctx context.Context, n *Node, a Preflight) (*Plan, error) {
	request := preflight.Request{
		Facts: n.Facts, Node: n.Host, Bump: true, Unplanned: true,
		Snapshot: preflight.Snapshot{Elsewhere: true, Size: n.Data.DBSize},
	}
	part, err := noderun.NewPart(ctx, n.Facts, noderun.Mode(a.Mode), notation.RandomRunID(n.Time), noderun.Configured{})
	if err == nil { // otherwise a check reports the cause
		request.DataDir = part.NewData
		request.WALDir = part.NewWAL
		request.Swap = part.Mode == noderun.ModeSwap
	}

	ignore := append(slices.Clone(a.Ignore), "Quota") // the snapshot may be smaller than the database's file
	if _, err := preflight.Evaluate(ctx, preflight.Checks(request), ignore); err != nil {
		return nil, err
	}
	return &Plan{Does: "check the node", Do: doNothing}, nil
}
