package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// WithoutRejoins returns the steps of the decision for a user of recover. A new diagnosis takes the place of the rejoin of each
// named host, because only recover shows the data that a rejoin sets aside. A rejoin that recover refuses stays.
func WithoutRejoins(plane *topology.ControlPlane) []topology.Step {
	actions := slices.Clone(plane.Decision().Actions)
	for i, a := range actions {
		if n := plane.Node(a.Node); a.Is(decision.Rejoin) && n != nil && n.Host != "" {
			actions[i] = decision.Action{Kind: decision.Status}
		}
	}
	return slices.Compact(plane.StepsOf(actions...))
}

// RestartStalled returns the steps that restart the followers which have applied no entry of their leader's term. That is normal
// just after an election, so the caller needs other evidence, too. A member that still refuses the entries then has to rejoin.
func RestartStalled(plane *topology.ControlPlane) (steps []topology.Step) {
	serving := slices.DeleteFunc(slices.Clone(plane.Nodes), func(n topology.Node) bool { return n.State != topology.Serving })
	var term uint64
	for _, n := range serving {
		term = max(term, n.Report.Health.Term)
	}

	for _, n := range serving {
		if n.Report.Health.Term == term {
			continue
		}
		step := topology.Step{Do: topology.DoOn, Node: n.Name, Arg: n.Report.Etcd.Runner().Command(nodesetup.RestartNoWait)}
		if step.Arg == "" {
			step = topology.Step{Do: topology.DoNote, Arg: "restart etcd on " + n.Name + ", then"}
		}
		steps = append(steps, step)
	}
	return steps
}
