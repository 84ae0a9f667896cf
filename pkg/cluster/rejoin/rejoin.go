// Package rejoin brings a node back into its etcd cluster. The node does the work by itself, see pkg/run/noderejoin.
package rejoin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
)

// Request contains the choices of the user.
type Request struct {
	Node      string        // name of the node in Kubernetes, or of its host
	ClusterID string        // "": the cluster of the other nodes
	Mode      string        // --data-dir-mode; "" is the default
	Reconnect time.Duration // time limit for a lost connection to the node
	Settings  settings.Settings

	StartKubelet bool // the run starts a stopped kubelet, instead of waiting for it

	Plane *topology.ControlPlane // a survey of this moment; nil makes one
}

// Plan is a new rejoin, or an unfinished one.
type Plan struct {
	Node       transport.Node
	New        *noderejoin.Plan // nil if Unfinished is set
	Unfinished *nodeapi.Run
	Takes      time.Duration          // estimate for New
	Plane      *topology.ControlPlane // before the rejoin; nil if Unfinished is set

	fleet   *fleet.Fleet
	request Request
	job     nodeapi.Rejoin
}

// NewPlan checks that the node can join the cluster of the other nodes.
func NewPlan(ctx context.Context, f *fleet.Fleet, r Request) (*Plan, error) {
	facts, err := gather(ctx, f, r)
	if err != nil {
		return nil, err
	}

	at := slices.IndexFunc(facts, func(f proof.Facts) bool { return f.Node == r.Node })
	switch {
	case at < 0:
		return nil, notReached(f.Nodes, facts, r.Node)
	case facts[at].Error != "":
		return nil, hint.New(fleet.OnNode(r.Node, errors.New(facts[at].Error)), "when the node answers, %s", hint.Again())
	}

	p := &Plan{Node: f.All[at], fleet: f, request: r}
	if len(facts[at].Open) > 0 {
		if err := p.findUnfinished(ctx); err != nil {
			return p, err
		}
		if p.Unfinished != nil {
			return p, nil
		}
	}

	plane, err := surveyBooted(ctx, f, p.Node, r)
	if err != nil {
		return nil, err
	}
	if err := plane.CheckNotForced(); err != nil {
		return nil, fmt.Errorf("%w: %w", safety.ErrNode, err)
	}

	if r.ClusterID == "" {
		if r.ClusterID, err = chooseCluster(f, plane, r.Node); err != nil {
			return nil, err
		}
	}
	p.Plane = plane
	p.Takes = Estimate(plane)

	others := otherMembers(plane, facts, at)
	if err := checkPeerURLs(plane, others); err != nil {
		return nil, err
	}
	if p.job, err = newJob(f, r, others); err != nil {
		return nil, err
	}

	plan, err := nodeapi.On(p.Node).PlanRejoin(ctx, p.job)
	if err != nil {
		return nil, err
	}
	p.New = &plan
	p.job.ID = plan.ID
	return p, checkInbound(ctx, f, facts, p.Node, p.New)
}

// Run starts or resumes the rejoin, follows it, and returns its final state.
func (p *Plan) Run(ctx context.Context) (*nodeapi.Run, error) {
	s := &fleet.Solo{
		Fleet: p.fleet, Node: p.Node, Kind: noderejoin.Kind,
		Again: hint.Plugin("rejoin", p.request.Node).For(p.fleet), Reconnect: p.request.Reconnect,
	}

	if r := p.Unfinished; r != nil {
		s.ID = r.DecisionID
		return s.Continue(ctx, r, nodeapi.Resume{Run: r.Name, Settings: p.request.Settings}.Job(s.JobName()))
	}

	s.ID = p.New.ID
	if err := nodeapi.On(p.Node).Start(ctx, p.job.Job(s.JobName())); errors.Is(err, transport.ErrConnection) {
		// The node may not know the run, or may finish it. Only recover accepts both.
		return nil, hint.New(err, "the node may have begun; when the connection works: %s", hint.Plugin("recover").For(p.fleet))
	} else if err != nil {
		return nil, err
	}
	return s.Follow(ctx)
}

// notReached returns the error for a node that is not among those with facts.
func notReached(nodes *fleet.Nodes, facts []proof.Facts, name string) error {
	var known []string
	mayExist := len(nodes.Failed) > 0 // a host without a connection may have any name
	for _, f := range facts {
		known = append(known, f.Node)
		mayExist = mayExist || f.Error != "" || slices.ContainsFunc(f.Etcd.Members, func(m proof.Member) bool { return m.Name == name })
	}

	if !mayExist {
		err := fmt.Errorf("%w: %q is not one of %s", topology.ErrChoice, name, strings.Join(known, ", "))
		return hint.New(reason.With(err, reason.NoSuchNode), "name one of these, or add the node with --ssh")
	}

	err := fmt.Errorf("%w: %s is not one of %s", fleet.ErrNotConnected, name, strings.Join(known, ", "))
	for _, f := range nodes.Failed {
		err = fmt.Errorf("%w; %w", err, fleet.OnNode(f.Name, f.Err))
	}
	return hint.New(reason.Default(err, reason.NoConnection),
		"if the node and its kubelet are running, add it with --ssh; if it is off, see whether it may start: %s", hint.Plugin("status"))
}

// findUnfinished sets Unfinished. It returns an error if the unfinished run of the node is not a rejoin.
func (p *Plan) findUnfinished(ctx context.Context) error {
	runs, err := nodeapi.On(p.Node).Runs(ctx)
	if err != nil {
		return err
	}

	r := nodeapi.FindRun(runs.Items, "")
	switch {
	case r == nil || r.Finished(): // it has ended since the node reported its facts
		return nil
	case !r.IsA(noderejoin.Kind):
		return hint.New(fmt.Errorf("%w: a restore of %s is not finished: run %s", safety.ErrNode, p.request.Node, r.Name),
			"finish it first, which may solve the problem: %s", hint.Plugin("resume").For(p.fleet))
	}
	p.Unfinished = r
	return nil
}

// bootTime is the maximum time from the first answer of a machine until its kubelet runs.
const bootTime = 30 * time.Second

// surveyBooted surveys the nodes, unless the request has a survey. If the kubelet of a node is still to start, it waits for that up
// to bootTime, and repeats the survey.
func surveyBooted(ctx context.Context, f *fleet.Fleet, n transport.Node, r Request) (_ *topology.ControlPlane, err error) {
	plane := r.Plane
	if plane == nil {
		if plane, err = f.Survey(ctx, fleet.SurveyRequest{}); err != nil {
			return nil, err
		}
	}

	if own := plane.Node(n.Name()); own == nil || r.StartKubelet || !lacksKubelet(own.Report) {
		return plane, nil
	}

	defer f.Waiting("the kubelet of " + n.Name() + " to start")()
	for begun := time.Now(); time.Since(begun) < bootTime && ctx.Err() == nil; {
		time.Sleep(time.Second)
		if !lacksKubelet(fleet.Ask(ctx, n, fleet.Timeout).Report) {
			break
		}
	}
	return f.Survey(ctx, fleet.SurveyRequest{})
}

// lacksKubelet reports whether a node has static pods, but no running kubelet. r may be nil.
func lacksKubelet(r *topology.Report) bool {
	return r != nil && !r.Kubelet.Running && slices.ContainsFunc(r.Manifests.Components, func(c topology.Component) bool { return c.Runner().ByKubelet() })
}
