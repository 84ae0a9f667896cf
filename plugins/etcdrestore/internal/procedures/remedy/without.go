package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/effect"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
)

// Without is a restore that is possible if the user gives up some nodes.
type Without struct {
	First     []topology.Step // the advice that comes before that restore
	Exclude   []string        // nodes, apart from those that the user has excluded
	Destroyed []string        // members with which the old cluster could continue
}

// RestoreWithout returns the restore in the advice for a control plane, if it needs such a decision. Otherwise it returns nil.
func RestoreWithout(plane *topology.ControlPlane) *Without {
	steps := plane.Verdict.Steps
	plans := func(s topology.Step) bool { return s.Do == topology.DoPlan || s.Do == topology.DoLeaveOut }
	w := &Without{Exclude: undecided(plane), Destroyed: plane.MayContinue()}
	switch {
	case plane.Verdict.State == topology.StateSplit, !slices.ContainsFunc(steps, plans):
		return nil
	case len(w.Exclude)+len(w.Destroyed) == 0:
		return nil
	}
	begin := slices.IndexFunc(steps, func(s topology.Step) bool {
		does := plane.EffectOf(s)
		return plans(s) || does == effect.Restores || does == effect.StopsEtcd
	})
	w.First = slices.Clone(steps[:begin])
	if len(w.Destroyed) > 0 { // that is a stronger condition
		w.First = slices.DeleteFunc(w.First, func(s topology.Step) bool { return plane.EffectOf(s) == effect.LastResort })
	}
	return w
}

// undecided returns the nodes that block a restore, and that the user has not excluded.
func undecided(plane *topology.ControlPlane) []string {
	nodes, _ := plane.ToLeaveOut()
	return slices.DeleteFunc(nodes, func(name string) bool { return plane.Node(name).Excluded })
}
