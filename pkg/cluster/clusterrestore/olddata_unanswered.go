package clusterrestore

import (
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// change describes a request that changes a node without a journal.
type change struct {
	effect  string       // what the node may have done
	command hint.Command // shows what is left to do
}

// failure returns the error of a node. If a request that is not a dry run has no answer, because of Ctrl-C or a lost
// connection, the node may have done any part of it.
func (c change) failure(f *fleet.Fleet, node string, yes bool, err error) error {
	if !yes || errors.As(err, new(*transport.ExitError)) {
		return fleet.OnNode(node, err)
	}
	err = fmt.Errorf("%w: %s may already have %s: %w", nodeapi.ErrPartlyDone, node, c.effect, err)
	if errors.Is(err, transport.ErrConnection) {
		return hint.New(err, "when the connection works, %s", hint.Again())
	}
	return hint.New(err, "show what is left to do: %s", c.command.For(f))
}
