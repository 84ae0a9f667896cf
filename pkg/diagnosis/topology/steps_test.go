package topology_test

import (
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// verdict is a verdict with the list of its steps.
type verdict struct {
	topology.Verdict
	Steps []decision.Step
}

func verdictOf(c *topology.ControlPlane) verdict {
	return verdict{c.Verdict, topologytest.List(c.Decision().Steps)}
}

// judged returns the verdict of a node on its own report.
func judged(r *topology.Report) verdict {
	a := r.Judge(nil)
	return verdict{topology.Verdict{State: a.State, Message: a.Message}, topologytest.List(a.Steps)}
}

func words(list []decision.Step) []string { return topologytest.Words(list) }

func textOf(s decision.Step) string { return topologytest.Text(s) }
