package fleet

import (
	"context"
	"io"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Timeout is the default time limit for a node to report its state.
const Timeout = 30 * time.Second

// Fleet is a workstation with its connections to the nodes.
type Fleet struct {
	*Nodes
	Workstation

	// StoredIn is the file or the $VARIABLE that has selected the nodes for the user's kubeconfig, or "". The first survey
	// checks that both belong to one cluster.
	StoredIn string

	Urgent bool // clients are not served, so the nodes do not lower their priority to transfer and stage a snapshot

	OnSurvey func(*topology.ControlPlane) // receives the result of each survey; may be nil
	// AskThrough asks the API server through one of the nodes, after AskKubernetes has failed with direct. It may be nil.
	AskThrough func(ctx context.Context, nodes []transport.Node, direct error) (*topology.Kubernetes, error)
}

// Workstation gives procedures the API server and the terminal of the user.
type Workstation interface {
	// AskKubernetes asks the API server of the user's kubeconfig about the control plane.
	AskKubernetes(ctx context.Context) (*topology.Kubernetes, error)
	// ThroughKubernetes reports whether all nodes are reached through helper pods.
	ThroughKubernetes() bool

	// Hints returns the target for the commands in hints.
	Hints() hint.Target

	// Say prints a message in addition to the result.
	Say(format string, args ...any)
	// Note prints a line of progress.
	Note(line string)
	// Warnings returns the writer for the warnings of nodes.
	Warnings() io.Writer
	// Waiting prints what the program is waiting for if it takes long, until the caller calls over.
	Waiting(what string) (over func())
	// ShowCopy shows the progress of a copy, until the caller calls over.
	ShowCopy(what string, size int64) (progress transport.Progress, over func())
	// ShowRun shows the steps of a run on one node, until the caller calls over.
	ShowRun() (show func(nodeapi.RunStatus), over func())
}
