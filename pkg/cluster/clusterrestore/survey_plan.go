package clusterrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/wrapping"
)

// Choices contains the choices of the user.
type Choices struct {
	Snapshot      string          // local path, or NODE:PATH
	Loan          *fleet.Loan     // instead of Snapshot: a snapshot that a node has just made. The caller has to drop it
	Described     *nodeapi.Remote // the result of OpenRemote for that snapshot; nil: its node is asked
	Stored        *Plan           // a plan from a file; nil: a new plan is made
	Text          []byte          // of that file, as JSON
	Abandon       bool            // in a StatefulSet: a committed run that is not finished may be given up
	Choice        topology.Choice
	Plane         *topology.ControlPlane // a survey with that choice; nil: the nodes are asked
	Destroyed     []string               // old members that will never run with their data again
	SkipHashCheck bool
	Downgrade     bool
	ManifestsOf   string   // ID of an earlier restore; the manifests that it has replaced return
	RollbackOf    string   // ID of the restore whose old data is the snapshot; "" for other snapshots
	WasSplit      bool     // that restore has replaced several clusters
	Mode          string   // --data-dir-mode; "" is the default
	Ignore        []string // preflight checks whose errors become warnings
	Estimate      bool     // the plan gets the time for the transfers, which a run does not wait for

	sample func() (fleet.FileSizes, error) // nil before BeginEstimate
}

// Advisor returns commands for hints.
type Advisor interface {
	// Commands returns the next steps for a control plane.
	Commands(plane *topology.ControlPlane) []string
	// Rejoin returns the command that brings a node back.
	Rejoin(plane *topology.ControlPlane, node string) string
	// PlanAgain returns the command that makes a new plan with the same choices.
	PlanAgain(snapshot string, stored *Plan) string
}

// Planned is the plan of a restore, with its nodes.
type Planned struct {
	*Plan
	Request Choices
	Plane   *topology.ControlPlane // before the restore
	File    *snapshot.File         // nil if the snapshot is on a node
	Remote  *nodeapi.Remote        // nil if it is local
	Members Nodes

	Divergent bool // the snapshot has the highest revision, but the members have different data
}

// SurveyAndPlan surveys the nodes, and makes a plan, or checks that the stored plan still fits. It does not run the preflight
// checks, see Planned.Check. file is nil if the snapshot is on a node.
func SurveyAndPlan(ctx context.Context, f *fleet.Fleet, file *snapshot.File, r Choices, advisor Advisor) (p *Planned, err error) {
	p = &Planned{Plan: r.Stored, Request: r, File: file}
	r.Choice.Destroyed = r.Destroyed
	if r.Stored != nil {
		r.Choice.Exclude = r.Stored.Excluded
		r.Choice.Destroyed = r.Stored.Decision.Destroyed
	}

	if p.Plane, err = r.Survey(ctx, f); err != nil {
		return nil, err
	}
	if err := p.Plane.Check(); err != nil {
		return nil, err
	}
	if err := refuseUnfinished(p.Plane, advisor); err != nil {
		return nil, err
	}

	if r.OnNode() {
		if p.Remote, err = OpenRemote(ctx, f, p.Plane, r); err != nil {
			return nil, err
		}
	}

	p.Members = members(f.Nodes, p.Plane)
	input := p.input(advisor)
	if r.Stored == nil {
		if p.Plan, err = Make(ctx, input); err != nil {
			return p, err
		}
		p.Decision.RollbackOf = r.RollbackOf
		restoredByHand := input.Split != nil || r.WasSplit
		p.Decision.AdoptsPath = restoredByHand && haveOnePath(input.Nodes)
		if k := p.Plane.Kubernetes; k != nil && !k.Unproven {
			p.Decision.DataDirOmitted = k.DataDirOmitted
			p.Decision.ClusterAPI = cmp.Or(k.ClusterAPI, p.Decision.ClusterAPI)
		}
		return p, p.compareMembers(ctx, f)
	}

	err = r.Stored.CheckUnchanged(input)
	if !errors.Is(err, preflight.ErrTwoQuorums) { // a new plan would have the same problem
		err = hint.New(err, "make a new plan: %s", advisor.PlanAgain(r.Snapshot, r.Stored))
	}
	return p, err
}

// haveOnePath reports whether etcd has its data at the same path on all nodes that run it.
func haveOnePath(nodes map[string]topology.Report) bool {
	paths := map[string]bool{}
	for _, r := range nodes {
		if r.Role.HasEtcd() {
			paths[r.Data.Path] = true
		}
	}
	return len(paths) == 1
}

// compareMembers sets Divergent before a plan says that it loses nothing. Revisions only show that if all members have one history.
func (p *Planned) compareMembers(ctx context.Context, f *fleet.Fleet) error {
	if lost, known := p.Decision.Lost(); !known || lost > 0 || !revisionsDiffer(p.Plane) {
		return nil
	}
	compared, err := f.Survey(ctx, fleet.SurveyRequest{Choice: p.Request.Choice, Compare: true})
	if err != nil {
		return err
	}
	p.Divergent = compared.Divergent
	return nil
}

// revisionsDiffer reports whether a member serves, and another node has a higher revision.
func revisionsDiffer(plane *topology.ControlPlane) bool {
	highest := plane.Highest()
	return slices.ContainsFunc(plane.Nodes, func(n topology.Node) bool { return n.State == topology.Serving && n.Report.Revision() < highest })
}

// Survey returns the state of the nodes for the plan.
func (r *Choices) Survey(ctx context.Context, f *fleet.Fleet) (*topology.ControlPlane, error) {
	if r.Plane != nil {
		return r.Plane, nil
	}
	return f.Survey(ctx, fleet.SurveyRequest{Choice: r.Choice})
}

// refuseUnfinished returns an error while another run is unfinished. Each node checks that, too, but can only suggest
// commands for itself.
func refuseUnfinished(plane *topology.ControlPlane, advisor Advisor) error {
	if !slices.ContainsFunc(plane.Runs, func(r topology.Run) bool { return !plane.Node(r.Node).Excluded }) {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s", journal.ErrUnfinished, plane.Verdict.Message), "%s", strings.Join(advisor.Commands(plane), "\n  or: "))
}

// memberName returns the name of a node in a plan. Only kubeadm gives a member the name of its node.
func memberName(n topology.Node) string { return cmp.Or(n.Report.Etcd.Name, n.Name) }

// members returns the connections to the nodes that take part.
func members(nodes *fleet.Nodes, plane *topology.ControlPlane) Nodes {
	all := Nodes{}
	for _, n := range plane.Nodes {
		if connection := nodes.Named(n.Host); connection != nil && n.Report != nil && !n.Excluded {
			all[memberName(n)] = connection
		}
	}
	return all
}

// input returns the input for the decision.
func (p *Planned) input(advisor Advisor) Request {
	r := p.Request
	in := Request{
		File: p.File, Remote: p.Remote, SkipHashCheck: r.SkipHashCheck, Destroyed: r.Destroyed, Downgrade: r.Downgrade, ManifestsOf: r.ManifestsOf,
		Nodes: map[string]topology.Report{}, Split: p.Plane.Split(), Now: time.Now(),
		Rejoin: func(name string) string { return advisor.Rejoin(p.Plane, name) },
	}

	for _, n := range p.Plane.Nodes {
		switch {
		case n.Excluded:
			in.Excluded = append(in.Excluded, n.Name)
			if n.Report != nil {
				in.Others = append(in.Others, *n.Report)
			}
		case n.Report != nil:
			in.Nodes[memberName(n)] = *n.Report
		}
	}
	return in
}

// Check lets the nodes complete the plan, and run the preflight checks.
func (p *Planned) Check(ctx context.Context) (err error) {
	o := AskOptions{Mode: p.Request.Mode, Ignore: p.Request.Ignore, File: p.File, Remote: p.Remote}
	if p.Remote == nil {
		if o.Excerpt, err = preflight.ExcerptOf(ctx, p.File); err != nil {
			return err
		}
	}
	return p.Ask(ctx, p.Members, o)
}

// IsDown reports whether too few members serve for a quorum.
func IsDown(plane *topology.ControlPlane) bool {
	return plane.Verdict.Serving < max(plane.Verdict.Quorum, 1)
}

// Run carries out a plan that Check has accepted.
func (p *Planned) Run(ctx context.Context, o Options) (_ *Result, err error) {
	ctx = task.UrgentIf(ctx, IsDown(p.Plane))
	o.Plane = p.Plane
	o.File = p.File
	o.Remote = p.Remote
	o.Ignore = p.Request.Ignore

	if p.Remote == nil {
		if o.Source.File, err = ForUpload(ctx, p.File); err != nil {
			return nil, err
		}
	} else {
		o.Source.Node = p.Remote.Node
		ctx = wrapping.AssumeSums(ctx, p.Remote.File.Path, p.Request.Loan.Sums())
		if o.Source.File, err = nodeapi.On(p.Remote.Node).Import(ctx, p.Remote.File); err != nil {
			return nil, err
		}
		p.Request.Loan.Drop(ctx) // the run has its own copy
	}

	return Restore(ctx, p.Plan, p.Members, o)
}
