package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// Without describes a restore that is only possible if the user gives up some nodes.
type Without struct {
	First     []decision.Action // to take before that restore
	Exclude   []string          // nodes that the user still has to exclude
	Destroyed []string          // members that the user has to assert as destroyed, because the old cluster could continue with them

	NeedsShell bool // without recover, the user has to stop members for that restore
}

// RestoreWithout returns what the user has to give up for the restore that the diagnosis advises. It returns nil for a
// split brain or members with different data, if no restore is advised, or if nothing has to be given up.
func RestoreWithout(plane *topology.ControlPlane) *Without {
	d := plane.Decision()
	if d.State == topology.StateSplit || d.Divergent || !d.Has(decision.Plan, decision.LeaveOut) {
		return nil
	}
	exclude := stillToExclude(plane)
	destroyed := plane.MayContinue()
	if len(exclude) == 0 && len(destroyed) == 0 {
		return nil
	}

	restoreStart := slices.IndexFunc(d.Actions, func(a decision.Action) bool {
		return a.Is(decision.Unlock, decision.SaveMember, decision.SaveOlder, decision.Plan, decision.LeaveOut)
	})
	first := slices.Clone(d.Actions[:restoreStart])
	if len(destroyed) > 0 {
		// Drop the condition for the restore, such as "only if cp2 is off, and stays off". The caller
		// prints a stricter one: the members must be gone permanently.
		first = slices.DeleteFunc(first, func(a decision.Action) bool { return a.Is(decision.LastResort) })
	}
	return &Without{First: first, Exclude: exclude, Destroyed: destroyed, NeedsShell: needsShell(d.Actions[restoreStart:])}
}

// WithoutUnasked returns what the user would have to give up for a restore, if members that were not asked may be gone.
// Otherwise it returns nil. Only a survey without these members shows whether a restore would follow.
func WithoutUnasked(plane *topology.ControlPlane) *Without {
	unasked := plane.UnaskedMayBeGone()
	if len(unasked) == 0 {
		return nil
	}
	return &Without{Exclude: append(unasked, stillToExclude(plane)...), Destroyed: plane.MayContinue()}
}

// stillToExclude returns the nodes that block a restore, and that the user has not excluded.
func stillToExclude(plane *topology.ControlPlane) []string {
	nodes, _ := plane.ToLeaveOut()
	return slices.DeleteFunc(nodes, func(name string) bool { return plane.Node(name).Excluded })
}

// Open returns the nodes that only the user can give up, and those of them whose disks must be destroyed. It omits the nodes that
// the user has asserted as destroyed. It also omits a node that was reset, unless the old cluster could continue
// with it: a kubeadm join may be about to start its etcd.
func (w *Without) Open(plane *topology.ControlPlane) (open, destroyed []*topology.Node) {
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
