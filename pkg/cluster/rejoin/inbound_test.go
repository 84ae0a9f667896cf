package rejoin

import (
	"context"
	"io"
	"sync/atomic"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
)

// listening is a node that answers like node peer-port.
type listening struct {
	fleettest.Node
	listens atomic.Bool
}

func (n *listening) Run(_ context.Context, c transport.Command) error {
	n.listens.Store(true)
	defer n.listens.Store(false)
	if _, err := io.WriteString(c.Stdout, "\n"); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, c.Stdin)
	return err
}

// TestCheckInbound checks that one blocked member prevents a rejoin, but not a member that could not be asked.
func TestCheckInbound(t *testing.T) {
	t.Parallel()
	blocked := &transport.ExitError{Node: "cp2", Code: 6, Message: "no connection"}
	for _, answer := range []error{nil, blocked, transport.ErrConnection} {
		target := &listening{Node: fleettest.Node{Host: "cp3"}}
		member := func(name string, answer error) transport.Node {
			return &fleettest.Node{Host: name, Answer: func([]string) (any, error) {
				if !target.listens.Load() {
					t.Errorf("%s connects while cp3 does not listen", name)
				}
				return "", answer
			}}
		}
		plan := &noderejoin.Plan{ClusterID: "c1"}
		err := checkInbound(t.Context(), fleettest.New(member("cp1", nil), member("cp2", answer), target), []proof.Facts{fleettest.Facts("cp1", "a1"), fleettest.Facts("cp2", "a2"), {}}, target, plan)
		if nodeapi.IsRefused(err) != nodeapi.IsRefused(answer) || (len(plan.Notes) > 0) != (answer != nil && !nodeapi.IsRefused(answer)) || target.listens.Load() {
			t.Errorf("after %v: %v, notes %q, still listens: %t", answer, err, plan.Notes, target.listens.Load())
		}
	}
}
