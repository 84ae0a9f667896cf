package fleettest

import (
	"context"
	"errors"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// New returns a fleet of these nodes. Its workstation has no kubeconfig, and prints nothing.
func New(nodes ...transport.Node) *fleet.Fleet {
	return &fleet.Fleet{Nodes: &fleet.Nodes{All: nodes}, Workstation: workstation{}}
}

type workstation struct{}

func (workstation) AskKubernetes(context.Context) (*topology.Kubernetes, error) {
	return nil, errors.New("no kubeconfig names one")
}

func (workstation) ThroughKubernetes() bool { return false }
func (workstation) Hints() hint.Target      { return hint.Target{Program: "kubectl etcd-restore"} }

func (workstation) Say(string, ...any)                                  {}
func (workstation) Note(string)                                         {}
func (workstation) Warnings() io.Writer                                 { return io.Discard }
func (workstation) Waiting(string) func()                               { return func() {} }
func (workstation) ShowCopy(string, int64) (transport.Progress, func()) { return nil, func() {} }
func (workstation) ShowRun() (func(nodeapi.RunStatus), func()) {
	return func(nodeapi.RunStatus) {}, func() {}
}
