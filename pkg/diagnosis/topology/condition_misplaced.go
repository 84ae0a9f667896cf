package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// misplaced applies if etcd's manifest names the wrong directory. Either the directory is not in a
// volume of the node, as after a change of --data-dir alone. Or it contains the data from before the
// last restore, as after an old manifest was put back, or the barrier that has replaced that data. The data of the cluster is still in its old
// place.
func (j nodeJudge) misplaced() (Advice, bool) {
	text := j.misplacement()
	if text == "" {
		return Advice{}, false
	}
	steps := []step{j.correctPath()}
	if j.Health.Serves {
		steps = append([]step{do(decision.Save{})}, steps...)
	}
	return advise(j.state(), "On this node, "+text, steps...)
}

// misplacement returns which directory is wrong and what to do, or "".
func (r *Report) misplacement() string {
	first := ""
	if r.Health.Serves {
		first = " The data that etcd has written since then is not there: save it first if you need it."
	}

	others := r.Data.Others
	switch {
	case r.Data.Barrier != "":
		return r.atBarrier()
	case r.beforeRestore():
		return fmt.Sprintf("etcd.yaml points to %s, but since restore %s the data is in %s.%s Correct the path in etcd.yaml, unless you went back to the old data on purpose.",
			r.Data.Path, r.Restored.Run, r.Restored.DataDir, first)
	case r.Etcd.StorageError == "":
		return ""
	case len(others) > 0:
		return fmt.Sprintf("etcd does not keep its data on the node: %s. There is etcd data in %s, at revision %d.%s Correct --data-dir or the volume in etcd.yaml.",
			r.Etcd.StorageError, others[0].Path, others[0].Revision, first)
	}
	return fmt.Sprintf("etcd does not keep its data on the node: %s.%s Correct --data-dir or the volume in etcd.yaml.", r.Etcd.StorageError, first)
}

// beforeRestore reports whether etcd's manifest names a directory that is empty or older than the last
// restore, although the restored data still exists.
func (r *Report) beforeRestore() bool {
	last := r.Restored
	d := r.Data
	otherPath := last != nil && last.DataDir != "" && last.DataDir != d.Path
	pathKnown := r.Etcd.Error == "" && !d.Assumed
	if !otherPath || !pathKnown {
		return false
	}

	olderData := d.ClusterID != "" && d.ClusterID != last.ClusterID && d.Began != nil && d.Began.Before(last.Time)
	return d.Missing || olderData
}

// misplaced applies if a manifest of etcd names the wrong directory.
func (c *ControlPlane) misplaced() *decision.Decision {
	nodes := c.where(func(n *Node) bool { return n.Report != nil && !n.Excluded && n.Report.misplacement() != "" })
	if len(nodes) == 0 {
		return nil
	}

	var a advice
	if slices.ContainsFunc(nodes, func(n *Node) bool { return n.Report.Health.Serves && !c.repoints(n) }) { // recover saves it itself
		a.Then(decision.Save{})
	}
	for _, n := range nodes {
		if c.repoints(n) {
			a.On(decision.SetDataDir{}, n.Name)
			continue
		}
		a.AppendNew(forNode(n.Name, n.Report.correctPath())) // fix-paths is for all nodes
	}
	a.Add(lookAgain())
	a.Sayf("On %s, %s", list(nodes), nodes[0].Report.misplacement())
	return a.In(c.downOrDegraded())
}

// repoints reports whether recover corrects the directory of a node's etcd: in a unit that names an earlier path, or in a manifest
// whose --data-dir is in no volume. Next to other nodes, that must not start data that was restored by hand (I6).
func (c *ControlPlane) repoints(n *Node) bool {
	r := n.Report
	if r.Etcd.Runner().BySystemd() {
		return r.Data.MovedTo != "" && r.Data.WALPath == ""
	}
	hasData := r.Data.ConsistentIndex > 0
	return r.Etcd.StorageError != "" && hasData && (len(c.Nodes) == 1 || !r.Data.Guessed && !r.solitary())
}

// publishes reports whether recover stores a node's data directory in kubeadm-config. That has one path for all members.
func (c *ControlPlane) publishes(n *Node) bool {
	differs := func(o Node) bool {
		d := cmp.Or(o.Report, &Report{}).Data
		return o.Member != nil && (d.Path != n.Report.Data.Path || d.Assumed || d.WALPath != "")
	}
	ownedByTool := c.Kubernetes != nil && c.Kubernetes.DataDirOmitted
	return !slices.ContainsFunc(c.Nodes, differs) && !ownedByTool && n.State == Serving && n.Report.Role.HasAPIServer()
}

// olderAtUpgrade returns a problem if kubeadm's configuration leads to other data than the manifest, as after a restore by hand.
func (r *Report) olderAtUpgrade() []problem {
	d := r.Data
	if d.UpgradeData == "" {
		return nil
	}
	return []problem{{
		message: fmt.Sprintf("the next upgrade may start etcd on its former data in %s, because kubeadm-config does not name %s", d.UpgradeData, d.Path),
		publish: true,
		steps: []step{
			task(fmt.Sprintf("if kubeadm's patches name %s, move %s away; otherwise set etcd.local.dataDir to %[1]s", d.Path, d.UpgradeData)),
			do(decision.Shell{Command: r.Setup.Kubectl(editKubeadmConfig)}),
		},
	}}
}

// editKubeadmConfig contains the arguments of kubectl that open kubeadm's configuration.
const editKubeadmConfig = "-n kube-system edit configmap kubeadm-config"
