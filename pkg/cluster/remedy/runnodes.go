package remedy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
)

// checkNodes runs those preflight checks of a restore that need no snapshot.
func (r *Remedy) checkNodes(ctx context.Context, c Cluster, check nodefix.Preflight) error {
	errs := task.Map(r.inRun(), func(n *topology.Node) error {
		answer, err := c.Fix(ctx, n.Host, nodeapi.FixRequest{Tasks: []nodefix.Task{{Do: check}}})
		for _, p := range answer.Previews {
			if p.Error != "" {
				return hint.New(checkError(fmt.Sprintf("%s: %s", n.Name, p.Error)), "%s", p.Hint)
			}
		}
		return err
	})
	return errors.Join(errs...)
}

// checkError is the text of a node whose preflight checks have failed.
type checkError string

func (e checkError) Error() string { return string(e) }
func (checkError) Unwrap() error   { return preflight.ErrPreflight }

// inRun returns the nodes that the restore or the rejoins change.
func (r *Remedy) inRun() (nodes []*topology.Node) {
	for i := range r.Plane.Nodes {
		n := &r.Plane.Nodes[i]
		rejoins := r.Kind == Rejoin && slices.Contains(r.Members, n.Name)
		if n.Report != nil && !n.Excluded && (r.Kind == Restore || rejoins) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Kubelets returns the nodes whose stopped kubelet the restore or the rejoins start, and the risks of that. A member that has the
// data which the user wants back, or gets it from a quorum, needs no risk Restart.
func (r *Remedy) Kubelets() (names []string, risks []Risk) {
	var all Remedy
	for _, n := range r.inRun() {
		starts, enables := n.Report.RunStartsKubelet()
		rejoins := slices.Contains(r.Start, n.Name)
		hasData := r.Kind == Restore && n.Voter() && n.State != topology.NoData
		if starts || rejoins {
			names = append(names, n.Name)
		}
		all.risk(Restart, starts && !rejoins && !hasData)
		all.risk(Reconfigure, enables)
	}
	return names, all.Risks
}
