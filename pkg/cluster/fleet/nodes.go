package fleet

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// ErrNotConnected is returned if no node can be reached.
var ErrNotConnected = errors.New("cannot connect to the control-plane nodes")

// Nodes contains the control-plane nodes, including those that cannot be reached.
type Nodes struct {
	All    []transport.Node
	Failed []Unreached
	Why    error // why there are no nodes, for callers that continue without them

	Set *statefulset.Set // if the nodes are the work pods of a StatefulSet

	HeadStart *HeadStart // requests for the next survey; may be nil

	findUnasked func() error // implements Unasked; nil unless --local was assumed

	releases []func() // end the protection of the files on the nodes, see Hold
}

// Unreached is a node that cannot be reached.
type Unreached struct {
	Name string // name in the transport
	Err  error
	Pod  bool // it has no helper pod
}

// OfStatefulSet starts a work pod for each pod of a StatefulSet. It returns an error if none starts.
func OfStatefulSet(ctx context.Context, set *statefulset.Set) (*Nodes, error) {
	n := &Nodes{Set: set}
	errs := set.Each(ctx, func(ctx context.Context, w *statefulset.WorkPod) error { return w.Start(ctx) })
	for i, w := range set.Members {
		if errs[i] != nil {
			n.Failed = append(n.Failed, Unreached{Name: w.Name(), Err: errs[i]})
			continue
		}
		n.All = append(n.All, w)
	}

	if err := ctx.Err(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	if len(n.All) == 0 {
		return nil, errors.Join(errs[0], n.Close())
	}
	return n, nil
}

// Unstarted returns the work pods of a StatefulSet. Each starts with its first request.
func Unstarted(set *statefulset.Set) *Nodes {
	n := &Nodes{Set: set}
	for _, w := range set.Members {
		n.All = append(n.All, w)
	}
	return n
}

// Close ends all connections.
func (n *Nodes) Close() error {
	n.HeadStart.Stop()
	n.Release()
	if n.Set != nil { // a run may have started the work pod of a node in Failed. A leftover pod ends by itself
		n.Set.Each(context.Background(), func(_ context.Context, w *statefulset.WorkPod) error { return w.Close() })
		return nil
	}
	var errs []error
	for _, node := range n.All {
		errs = append(errs, node.Close())
	}
	return errors.Join(errs...)
}

// releaseTimeout limits the wait for a node that does not answer any more.
const releaseTimeout = time.Second

// Hold protects this command's helper pods, program and uploads from a cleanup by another workstation, until Release
// or Close. While the link to a node is down, only an unfinished run protects its files.
func (n *Nodes) Hold(ctx context.Context) *Nodes {
	ctx, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	for _, node := range n.All {
		all.Go(func() {
			_ = nodeapi.On(node).Hold(ctx) // the command also works without protection
		})
	}

	ended := make(chan struct{})
	go func() {
		all.Wait()
		close(ended)
	}()

	n.releases = append(n.releases, func() {
		stop()
		select {
		case <-ended:
		case <-time.After(releaseTimeout):
		}
	})
	return n
}

// Release ends the protection of the command's files on the nodes, so that it can remove them itself.
func (n *Nodes) Release() {
	for _, release := range n.releases {
		release()
	}
	n.releases = nil
}

// Add takes over other nodes. Close then closes them, too.
func (n *Nodes) Add(other *Nodes) {
	n.All = append(n.All, other.All...)
	n.Failed = append(n.Failed, other.Failed...)
	n.releases = append(n.releases, other.releases...)
}

// Named returns the node with a name in the transport, or nil.
func (n *Nodes) Named(name string) transport.Node {
	if at := slices.IndexFunc(n.All, func(node transport.Node) bool { return node.Name() == name }); at >= 0 {
		return n.All[at]
	}
	return nil
}

// OnlyEtcd reports whether all nodes have an etcd and no API server. A node that gives no answer may have both.
func (n *Nodes) OnlyEtcd(ctx context.Context) bool {
	if n.HeadStart != nil { // its answers contain the roles
		return len(n.All) > 0 && !slices.ContainsFunc(n.HeadStart.answers(n.All), func(a topology.Answer) bool {
			return a.Report == nil || a.Report.Role.HasAPIServer() || !a.Report.Role.HasEtcd()
		})
	}
	roles, errs := nodeapi.All(ctx, n.All, nodeapi.Client.Role)
	for i, role := range roles {
		if errs[i] != nil || role.APIServer || !role.Etcd {
			return false
		}
	}
	return len(roles) > 0
}
