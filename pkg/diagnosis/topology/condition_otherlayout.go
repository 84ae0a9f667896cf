package topology

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
)

// distribution returns the distribution that manages the node's etcd.
func (r *Report) distribution() (layout.Distribution, bool) {
	if r == nil || r.Layout == nil {
		return layout.Distribution{}, false
	}
	return layout.Named(r.Layout.Name)
}

// ran reports whether a node has this layout.
func (r *Report) ran(name string) bool { return r != nil && r.Layout != nil && r.Layout.Name == name }

// otherLayout returns the advice for an etcd that neither kubeadm's manifest nor a known unit runs.
func (j nodeJudge) otherLayout() (Advice, bool) {
	if a, is := j.managed(); is {
		return a, true
	}
	return j.strange()
}

// managed returns the advice for an etcd that a distribution manages. This program does not start, stop
// or restore it.
func (j nodeJudge) managed() (Advice, bool) {
	d, is := j.distribution()
	switch {
	case !is:
		return Advice{}, false
	case j.Layout.Database != "":
		return advise(StateUnknown, fmt.Sprintf("%s stores its objects in %s here, not in etcd, so there is no snapshot to save. To back up that database, see %s", d.Name, j.Layout.Database, d.Backup()))
	case j.Health.Serves:
		return advise(StateHealthy, fmt.Sprintf("%s manages etcd here, and etcd is healthy. To restore it, see %s", d.Name, d.Docs), do(decision.Save{}))
	case !j.Data.InUse && (j.Data.ConsistentIndex > 0 || j.Data.Remains != nil):
		text := fmt.Sprintf("%s manages etcd here, and etcd is down%s. save can salvage its data in %s. To restore that snapshot, or one of its own, see %s",
			d.Name, because(j.Data.DatabaseError), j.Data.Path, d.Docs)
		return advise(StateDown, text, do(decision.Save{}))
	case d.Save == "":
		return advise(StateUnknown, fmt.Sprintf("%s manages etcd here, and this program cannot query etcd: %s. See %s", d.Name, j.whyNot(), d.Docs))
	}
	return advise(StateUnknown, fmt.Sprintf("%s manages etcd here, and this program cannot query etcd: %s. Its own command saves a snapshot; to restore one, see %s", d.Name, j.whyNot(), d.Docs), commands(d.Save)...)
}

// whyNot returns why an etcd does not serve.
func (r *Report) whyNot() string {
	switch {
	case r.Etcd.Error != "":
		return r.Etcd.Error
	case r.Health.Error != "":
		return r.Health.Error
	}
	return "it has no leader"
}

// strange returns the advice for a machine on which no known program runs etcd. It contains no command
// that changes anything.
func (j nodeJudge) strange() (Advice, bool) {
	switch {
	case j.ran(layout.Worker):
		return advise(StateUnknown, "This machine has a kubelet, but no control-plane components: log in to a control-plane node.")
	case !j.ran(layout.Unknown):
		return Advice{}, false
	case j.Health.Serves:
		return advise(StateUnknown, fmt.Sprintf("etcd is serving on this node, but it is not known what started it (found: %s).", j.Layout.Sign), do(decision.Save{}))
	}
	return advise(StateUnknown, fmt.Sprintf("This node has a control plane (found: %s), but it is not known what runs it.", j.Layout.Sign))
}

// excludeWorkers excludes machines that were asked and have no control plane.
func (c *ControlPlane) excludeWorkers() {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Member == nil && n.Report.ran(layout.Worker) {
			n.Excluded = true
		}
	}
}

// otherLayout applies if a distribution manages etcd, or if none of the nodes has a known
// control plane.
func (c *ControlPlane) otherLayout() *decision.Decision {
	var first *Node
	var silent []string
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if n.Report == nil {
			continue
		}
		if _, managed := n.Report.distribution(); !managed && !n.Report.ran(layout.Worker) && !n.Report.ran(layout.Unknown) {
			return nil
		}

		if !n.Report.Health.Serves {
			silent = append(silent, n.Name)
		}
		switch {
		case first == nil:
			first = n
		case n.Report.Health.Serves && !first.Report.Health.Serves: // prefer a node that serves
			first = n
		}
	}
	if first == nil {
		return nil
	}

	own, _ := nodeJudge{first.Report, nil}.otherLayout()
	a := saying(own.Message)
	for _, s := range own.Steps {
		a.On(s.Do, first.Name)
	}

	if first.Report.Health.Serves && len(silent) > 0 {
		a.Sayf("%s %s not serving.", notation.List(silent), english.PluralWord(len(silent), "is", "are"))
		return a.In(StateDegraded)
	}

	return a.In(own.State)
}
