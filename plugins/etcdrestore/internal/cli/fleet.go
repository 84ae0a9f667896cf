package cli

import (
	"context"
	"errors"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Open connects to the nodes. If --ssh only names hosts of etcd, it connects to the control-plane nodes
// through helper pods, provided that their API server answers. The caller has to close the nodes.
func Open(ctx context.Context, o *ClusterOptions) (*fleet.Fleet, error) {
	nodes, err := o.Connect(ctx)
	f := Fleet(o, nodes)
	if err != nil {
		return f, err
	}
	if len(o.SSH) == 0 || !nodes.OnlyEtcd(ctx) {
		return f, nil
	}

	program, err := ProgramFor(o)
	if err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	plane, err := f.Preview(ctx)
	if err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	if plane.Kubernetes == nil || plane.Kubernetes.Unproven { // the kubeconfig may belong to another cluster
		return f, nil
	}

	var reached []string
	for _, n := range plane.Nodes {
		if n.Report != nil {
			reached = append(reached, n.Name, n.Report.Hostname)
		}
	}

	pods, err := o.ConnectPods(ctx, program, reached)
	switch {
	case ctx.Err() != nil:
		return nil, errors.Join(ctx.Err(), nodes.Close())
	case err != nil:
		for _, n := range plane.Kubernetes.Nodes {
			nodes.Failed = append(nodes.Failed, fleet.Unreached{Name: n.Name, Err: err, Pod: true})
		}
	default:
		nodes.Add(pods)
	}
	return f, nil
}

// OpenAny is Open for commands that have useful output even if no node can be reached.
// In that case, Nodes.Why is set. An invalid kubeconfig is an error.
func OpenAny(ctx context.Context, o *ClusterOptions) (*fleet.Fleet, error) {
	f, err := Open(ctx, o)
	wrongProgram := errors.Is(err, transport.ErrProtocol) || errors.Is(err, transport.ErrProgram) && !errors.Is(err, fleet.ErrNotConnected)
	userError := wrongProgram || localMistake([]error{err}) != nil || errors.Is(err, ErrKubeconfig)
	if err == nil || ctx.Err() != nil || userError || o.StatefulSet.Target != "" {
		return f, err
	}
	if f == nil || f.Nodes == nil {
		f = Fleet(o, &fleet.Nodes{})
	}
	f.Why = err
	return f, nil
}

// Fleet returns the nodes with this workstation. Their names stay exact in all messages.
func Fleet(o *ClusterOptions, nodes *fleet.Nodes) *fleet.Fleet {
	output.Publish(o.Streams.ErrOut, o.SSH)
	publish := func(plane *topology.ControlPlane) { output.Publish(o.Streams.ErrOut, plane) }
	return &fleet.Fleet{Nodes: nodes, Workstation: workstation{o}, StoredIn: o.storedIn(), OnSurvey: publish, AskThrough: o.askThrough}
}

// workstation implements fleet.Workstation.
type workstation struct{ *ClusterOptions }

func (w workstation) ThroughKubernetes() bool { return len(w.SSH) == 0 && !w.Local }

func (w workstation) Warnings() io.Writer { return w.Streams.ErrOut }

func (w workstation) ShowCopy(what string, size int64) (transport.Progress, func()) {
	reporter := w.Reporter(w.Streams)
	reporter.Start(what, size)
	return &copying{Progress: reporter}, reporter.Finish
}

func (w workstation) ShowRun() (func(nodeapi.RunStatus), func()) {
	p := w.NewNodeProgress(w.Streams)
	return p.Node, p.Close
}

// copying shows the progress of a copy to or from a node.
type copying struct {
	*output.Progress
	done int64
}

// Sent implements transport.Progress.
func (c *copying) Sent(_ string, done, _ int64) {
	c.Add(done - c.done)
	c.done = done
}
