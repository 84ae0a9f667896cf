package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// RestoreWithout returns what the user has to give up for the restore that the diagnosis advises.
func RestoreWithout(plane *topology.ControlPlane) (without decision.RestoreWithout, advised bool) {
	return decision.Find[decision.RestoreWithout](plane.Decision().Steps)
}

// withoutUnasked returns what the user would have to give up for a restore, if members that were not asked may be gone.
// Only a survey without these members shows whether a restore would follow.
func withoutUnasked(plane *topology.ControlPlane) (without decision.RestoreWithout, mayBeGone bool) {
	unasked := plane.UnaskedMayBeGone()
	return decision.RestoreWithout{Exclude: append(unasked, plane.StillToExclude()...), Destroyed: plane.MayContinue()}, len(unasked) > 0
}

// openNodes returns the nodes that only the user can give up, and those of them whose disks must be destroyed. It omits the nodes that
// the user has asserted as destroyed. It also omits a node that was reset, unless the old cluster could continue
// with it: a kubeadm join may be about to start its etcd.
func openNodes(plane *topology.ControlPlane, w decision.RestoreWithout) (open, destroyed []*topology.Node) {
	for _, name := range slices.Concat(w.Destroyed, w.Exclude) {
		n := plane.Node(name)
		if n == nil { // only an older member list has it
			n = &topology.Node{Name: name}
		}

		mustBeDestroyed := slices.Contains(w.Destroyed, name)
		switch {
		case n.Asserted(), slices.Contains(open, n):
		case mustBeDestroyed:
			open = append(open, n)
			destroyed = append(destroyed, n)
		case !n.WasReset():
			open = append(open, n)
		}
	}
	return open, destroyed
}
