package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/effect"
	"github.com/etcd-restore/etcd-restore/internal/base/runner"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
)

// WithoutRejoins returns the steps of the verdict for a user of recover. A new diagnosis takes the place of the rejoin of each
// named host, because only recover shows the data that a rejoin sets aside. A rejoin that recover refuses stays.
func WithoutRejoins(plane *topology.ControlPlane) (steps []topology.Step) {
	for _, s := range plane.Verdict.Steps {
		if n := plane.Node(s.Node); s.Do == topology.DoRejoin && n != nil && n.Host != "" && plane.EffectOf(s) != effect.GivesUp {
			s = topology.Step{Do: topology.DoStatus}
		}
		steps = append(steps, s)
	}
	return slices.Compact(steps)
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
		step := topology.Step{Do: topology.DoOn, Node: n.Name, Arg: n.Report.Etcd.Runner().Command(runner.RestartNoWait)}
		if step.Arg == "" {
			step = topology.Step{Do: topology.DoNote, Arg: "restart etcd on " + n.Name + ", then"}
		}
		steps = append(steps, step)
	}
	return steps
}
