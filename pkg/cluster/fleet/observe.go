package fleet

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
)

// This file makes the verdict of status and of check, from a survey and the checks.

// Status returns the result of a survey. Its verdict is only healthy if no quick check fails.
func (f *Fleet) Status(ctx context.Context, r SurveyRequest) (*topology.ControlPlane, error) {
	r.Choice.Workers = true
	plane, err := f.Survey(ctx, r)

	if err != nil || plane.Verdict.State != topology.StateHealthy {
		return plane, err
	}

	limited, cancel := task.WithTimeout(ctx, cmp.Or(r.Timeout, Timeout))
	defer cancel()
	rounds := &Rounds{nodes: f.Nodes, quick: true}
	report, err := rounds.Check(limited, f.Scope(plane, r.Choice.Exclude))
	if err != nil { // the nodes have not answered in time
		report = proof.Evaluate(nil, proof.Scope{Quick: true})
	}

	plane.TakeChecks(report.ForVerdict())
	return plane, ctx.Err()
}

// Observe runs one round of all checks, and returns them with the verdict that they complete.
func (f *Fleet) Observe(ctx context.Context, rounds *Rounds, exclude []string) (*topology.ControlPlane, *proof.Report, error) {
	facts, err := rounds.Facts(ctx, exclude)
	if err != nil {
		return nil, nil, err
	}

	request := SurveyRequest{Choice: topology.Choice{Exclude: exclude, Workers: true}, Compare: true, OnlyShown: true}
	for _, n := range facts {
		request.Hashes = append(request.Hashes, n.Hashes...)
	}
	plane, err := f.Survey(ctx, request)
	if err != nil {
		return nil, nil, err
	}

	report := rounds.Evaluate(ctx, facts, f.Scope(plane, exclude))
	plane.TakeChecks(report.ForVerdict())
	return plane, report, nil
}

// Scope returns the scope of checks that leave out some nodes. The facts of a node that was not reached only have its host.
func (f *Fleet) Scope(plane *topology.ControlPlane, exclude []string) proof.Scope {
	scope := proof.Scope{Excluded: slices.Clone(exclude), Hints: f.Hints()}
	if plane == nil {
		return scope
	}
	for _, name := range exclude {
		if n := plane.Node(name); n != nil && n.Host != "" && n.Host != name {
			scope.Excluded = append(scope.Excluded, n.Host)
		}
	}
	return scope
}
