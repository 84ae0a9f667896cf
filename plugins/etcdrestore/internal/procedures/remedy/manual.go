package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/topology"
)

// WithoutRejoins returns the steps of the verdict for a user of recover. A new diagnosis takes the place of the rejoin of each
// named host, because only recover shows the data that a rejoin sets aside.
func WithoutRejoins(plane *topology.ControlPlane) (steps []topology.Step) {
	for _, s := range plane.Verdict.Steps {
		if n := plane.Node(s.Node); s.Do == topology.DoRejoin && n != nil && n.Host != "" {
			s = topology.Step{Do: topology.DoStatus}
		}
		steps = append(steps, s)
	}
	return slices.Compact(steps)
}
