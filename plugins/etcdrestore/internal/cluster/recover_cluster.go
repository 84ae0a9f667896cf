package cluster

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// This file implements remedy.Cluster. recover_work.go has its procedures.

// Survey implements remedy.Cluster.
func (r *recovering) Survey(ctx context.Context, request fleet.SurveyRequest) (*topology.ControlPlane, error) {
	if r.changedFiles {
		r.changedFiles = false
		r.RereadKubeconfig()
	}

	plane, err := r.fleet.Survey(ctx, request)
	if err == nil {
		r.latest = plane
	}
	return plane, err
}

// Fix implements remedy.Cluster.
func (r *recovering) Fix(ctx context.Context, host string, request nodeapi.FixRequest) (nodeapi.FixAnswer, error) {
	answer, err := nodeapi.On(r.fleet.Named(host)).Fix(ctx, request)
	if request.Apply && (answer.Kept != "" || err != nil) {
		r.changedFiles = true
	}
	return answer, err
}

// StopEtcd implements remedy.Cluster.
func (r *recovering) StopEtcd(ctx context.Context, host string) error {
	return nodeapi.On(r.fleet.Named(host)).StopEtcd(ctx)
}

// Checks implements remedy.Cluster.
func (r *recovering) Checks(plane *topology.ControlPlane, exclude []string) func(context.Context) (*proof.Report, error) {
	rounds := r.fleet.Rounds("")
	rounds.TryPod = true
	scope := r.fleet.Scope(plane, exclude)
	return func(ctx context.Context) (*proof.Report, error) { return rounds.Check(ctx, scope) }
}

// Verify implements remedy.Cluster.
func (r *recovering) Verify(ctx context.Context, plane *topology.ControlPlane, exclude []string) (*proof.Report, error) {
	report, err := prove(ctx, &r.ClusterOptions, r.fleet, "", r.fleet.Scope(plane, exclude).Excluded, r.begun)
	if err != nil {
		return report, output.WithHint(fmt.Errorf("the fix was applied, but is not verified: %w", err), "check again: %s", r.checkCommand(exclude))
	}
	return report, nil
}
