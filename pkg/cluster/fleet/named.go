package fleet

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Holder returns the connection to the node that has a file.
func (f *Fleet) Holder(plane *topology.ControlPlane, at notation.NodePath) (transport.Node, error) {
	host := at.Node
	known := plane.Node(at.Node)
	if known != nil {
		host = cmp.Or(known.Host, known.Name)
	}

	if n := f.Named(host); n != nil {
		return n, nil
	}

	for _, n := range f.Failed {
		if n.Name == host {
			return nil, hint.Default(fmt.Errorf("cannot reach %s: %w", at, n.Err), "check the status: %s", hint.Plugin("status").For(f))
		}
	}

	if known != nil || len(f.All) == 0 {
		return nil, hint.New(fmt.Errorf("cannot reach %s: there is no connection to %s", at, at.Node), "check the status: %s", hint.Plugin("status").For(f))
	}
	err := fmt.Errorf("%s: %.0w%q is not a node of this control plane", at, topology.ErrChoice, at.Node)
	return nil, hint.New(reason.With(err, reason.NoSuchNode), "list the names: %s", hint.Plugin("status").For(f))
}

// HintOnNode adds the name of the node to the hint of its error, whose paths the user could take for local ones.
func HintOnNode(err error) error {
	if exit := (*transport.ExitError)(nil); errors.As(err, &exit) && exit.Next != "" {
		return hint.New(err, "on %s, %s", exit.Node, exit.Next)
	}
	return err
}
