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
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// Advisor returns commands for hints.
type Advisor interface {
	// Commands returns the next steps for a control plane.
	Commands(plane *topology.ControlPlane) []string
	// Rejoin returns the command that brings a node back.
	Rejoin(plane *topology.ControlPlane, node string) string
	// PlanAgain returns the command that makes a new plan with the same choices.
	PlanAgain(snapshot string, stored *Plan) string
}

// SurveyAndPlan surveys the nodes, and makes a plan, or checks that the stored plan still fits. It does not run the preflight
// checks, see Plan.Check. A local source must be open.
func SurveyAndPlan(ctx context.Context, f *fleet.Fleet, r Request, advisor Advisor) (p *Plan, err error) {
	r.Choice.Destroyed = r.Destroyed
	if r.Stored != nil {
		r.Choice.Exclude = r.Stored.Excluded
		r.Choice.Destroyed = r.Stored.Decision.Destroyed
		r.Downgrade = r.Stored.Decision.Downgrade != ""
	}

	if err := r.Survey(ctx, f); err != nil {
		return nil, err
	}
	if err := r.Plane.Check(); err != nil {
		return nil, err
	}
	if err := refuseUnfinished(r.Plane, advisor); err != nil {
		return nil, err
	}

	if r.Source.OnNode() {
		if err := r.Source.OpenOnNode(ctx, f, r.Plane, r.Downgrade); err != nil {
			return nil, err
		}
	}

	r.addReports(advisor)
	if r.Stored != nil {
		p, err = r.useStored(advisor)
	} else {
		p, err = r.newPlan(ctx, f)
	}
	if err != nil {
		return nil, err
	}
	p.Members = members(f.Nodes, r.Plane)
	p.Urgent = IsUrgent(f, r.Plane)
	return p, nil
}

// newPlan is like Make, but adds what only the API server and a comparison of the members show.
func (req *Request) newPlan(ctx context.Context, f *fleet.Fleet) (*Plan, error) {
	p, err := Make(ctx, *req)
	if err != nil {
		return nil, err
	}
	if k := req.Plane.Kubernetes; k != nil && !k.Unproven {
		p.Decision.DataDirOmitted = k.DataDirOmitted
		p.Decision.ClusterAPI = cmp.Or(k.ClusterAPI, p.Decision.ClusterAPI)
	}
	return p, p.compareMembers(ctx, f)
}

// useStored returns the stored plan, if it still fits.
func (req *Request) useStored(advisor Advisor) (*Plan, error) {
	p := req.Stored
	p.Request = *req
	err := p.CheckUnchanged(*req)
	if !errors.Is(err, preflight.ErrTwoQuorums) { // a new plan would have the same problem
		err = hint.New(err, "make a new plan: %s", advisor.PlanAgain(req.Source.argument(), p))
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
func (p *Plan) compareMembers(ctx context.Context, f *fleet.Fleet) error {
	if lost, known := p.Decision.Lost(); !known || lost > 0 || !revisionsDiffer(p.Request.Plane) {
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

// Survey sets Plane, unless the request already has it.
func (req *Request) Survey(ctx context.Context, f *fleet.Fleet) (err error) {
	if req.Plane == nil {
		req.Plane, err = f.Survey(ctx, fleet.SurveyRequest{Choice: req.Choice})
	}
	return err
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

// addReports sets the state of the nodes from Plane.
func (req *Request) addReports(advisor Advisor) {
	req.Nodes = map[string]topology.Report{}
	req.Split = req.Plane.Split()
	req.Now = time.Now()
	req.Rejoin = func(name string) string { return advisor.Rejoin(req.Plane, name) }

	for _, n := range req.Plane.Nodes {
		switch {
		case n.Excluded:
			req.Excluded = append(req.Excluded, n.Name)
			if n.Report != nil {
				req.Others = append(req.Others, *n.Report)
			}
		case n.Report != nil:
			req.Nodes[memberName(n)] = *n.Report
		}
	}
}

// IsUrgent reports whether a restore keeps its priority on the nodes, as it does if too few members serve for a quorum.
func IsUrgent(f *fleet.Fleet, plane *topology.ControlPlane) bool {
	return f.Urgent || plane.Verdict.Serving < max(plane.Verdict.Quorum, 1)
}
