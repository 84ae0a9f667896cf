package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/nodeapi"
	"github.com/etcd-restore/etcd-restore/internal/runstate"
	"github.com/etcd-restore/etcd-restore/pkg/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/node"
	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/proof"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// ErrSilent is returned if a node does not answer in time.
var ErrSilent = errors.New("no answer")

// SurveyRequest configures a survey. All fields are optional.
type SurveyRequest struct {
	Choice    topology.Choice
	Timeout   time.Duration // for the answer of a node; 0 is Timeout
	Snapshots []string      // paths of snapshots that the verdict considers
	Compare   bool          // compare the data of the members, if that does not delay their writes
	Hashes    []proof.Hash  // of an earlier comparison
}

// Survey asks all nodes and the API server concurrently. Missing answers are not an error, see
// topology.ControlPlane.
func (f *Fleet) Survey(ctx context.Context, r SurveyRequest) (*topology.ControlPlane, error) {
	in, err := f.collect(ctx, r)
	if err != nil {
		return nil, err
	}
	plane, err := topology.New(in, r.Choice)
	if err != nil || !r.Compare {
		return plane, err
	}
	members, revision := plane.Uncompared()
	if len(members) == 0 {
		return plane, nil
	}
	in.Hashes = f.hashes(ctx, members, revision)
	return topology.New(in, r.Choice)
}

// collect returns the answers of the nodes and the API server.
func (f *Fleet) collect(ctx context.Context, r SurveyRequest) (topology.Input, error) {
	in := topology.Input{
		Time: time.Now().UTC().Truncate(time.Second), Answers: make([]topology.Answer, len(f.All), len(f.All)+len(f.Failed)),
		Hashes: r.Hashes, Err: f.Why, ThroughKubernetes: f.ThroughKubernetes(),
	}
	var all sync.WaitGroup
	for i, n := range f.All {
		all.Go(func() { in.Answers[i] = Ask(ctx, n, cmp.Or(r.Timeout, Timeout)) })
	}
	all.Go(func() { in.Kubernetes, in.KubernetesErr = f.AskKubernetes(ctx) })
	all.Go(func() { in.Snapshots = readSnapshots(r.Snapshots) })
	all.Wait()
	for _, n := range f.Failed {
		switch {
		case n.Pod:
			n.Err = fmt.Errorf("%w: %w", topology.ErrNoPod, n.Err)
		case errors.Is(n.Err, transport.ErrSilent):
			n.Err = fmt.Errorf("%w: %w", topology.ErrSilent, n.Err)
		}
		in.Answers = append(in.Answers, topology.Answer{Host: n.Name, Err: n.Err})
	}
	return in, ctx.Err()
}

// Ask asks one node for its state.
func Ask(ctx context.Context, n transport.Node, timeout time.Duration) topology.Answer {
	a := topology.Answer{Host: n.Name()}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	status, err := nodeapi.On(n).Status(limited)
	switch {
	case err == nil:
		a.Report, a.Runs = &status.Report, runstate.Unfinished(status.Runs.Unfinished)
		a.Report.RunsError = status.Runs.Error
	case limited.Err() != nil && ctx.Err() == nil:
		a.Err = fmt.Errorf("%w within %s", ErrSilent, timeout)
	case errors.Is(err, nodeapi.ErrNoNode):
		a.Err = fmt.Errorf("%s: %w", n.Name(), topology.ErrBare)
	default:
		a.Err = err
	}
	return a
}

// hashes returns the hashes of these members' data at a revision. It asks one after the other, because a member
// applies no writes while it computes its hash.
func (f *Fleet) hashes(ctx context.Context, members []*topology.Node, revision int64) (all []proof.Hash) {
	for _, m := range members {
		facts := factsOf(ctx, f.Named(m.Host), nodeapi.FactsRequest{HashRevision: revision})
		if len(facts.Hashes) == 0 {
			facts.Hashes = []proof.Hash{{Member: m.Member.ID, Error: cmp.Or(facts.Error, facts.Etcd.Error)}}
		}
		all = append(all, facts.Hashes...)
	}
	return all
}

// readSnapshots reads the revision and the members of the snapshots. It does not check their hashes.
func readSnapshots(paths []string) (all []topology.Snapshot) {
	for _, path := range paths {
		s := topology.Snapshot{Path: path}
		info, err := os.Stat(path)
		if err != nil {
			s.Err = err
			all = append(all, s)
			continue
		}
		s.Time = noderestore.TakenAt(path, info)
		source, err := evidence.FromSnapshot(path)
		if err != nil {
			s.Err = err
		}
		s.Revision = source.Changed()
		if source.RaisedFrom > 0 {
			s.RaisedTo = source.Proven
		}
		for _, m := range source.Members {
			s.Members = append(s.Members, strconv.FormatUint(m.ID, 16))
		}
		all = append(all, s)
	}
	return all
}

// Managed reports whether a distribution manages etcd, so that its own command restores snapshots.
func Managed(plane *topology.ControlPlane) bool { return errors.Is(plane.Check(), node.ErrManaged) }
