package topology

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/hint"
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
	steps := []Step{j.correctPath()}
	if j.Health.Serves {
		steps = append([]Step{{Do: DoSave}}, steps...)
	}
	return advise(j.state(), "Here, "+text, steps...)
}

// misplacement returns which directory is wrong and what to do, or "".
func (r *Report) misplacement() string {
	first := ""
	if r.Health.Serves {
		first = " The data that etcd has written since then is not there: save it first if you need it."
	}
	switch others := r.Data.Others; {
	case r.Data.Barrier != "":
		return r.atBarrier()
	case r.beforeRestore():
		return fmt.Sprintf("etcd.yaml names %s, but since restore %s the data is in %s.%s Correct the path in etcd.yaml, unless you went back to the old data on purpose.",
			r.Data.Path, r.Restored.Run, r.Restored.DataDir, first)
	case r.Etcd.StorageError == "":
		return ""
	case len(others) > 0:
		return fmt.Sprintf("etcd does not keep its data on the node: %s. There is data of etcd in %s, at revision %d.%s Correct --data-dir or the volume in etcd.yaml.",
			r.Etcd.StorageError, others[0].Path, others[0].Revision, first)
	}
	return fmt.Sprintf("etcd does not keep its data on the node: %s.%s Correct --data-dir or the volume in etcd.yaml.", r.Etcd.StorageError, first)
}

// beforeRestore reports whether etcd's manifest names a directory that is empty or older than the last
// restore, although the restored data still exists.
func (r *Report) beforeRestore() bool {
	last, d := r.Restored, r.Data
	otherPath := last != nil && last.DataDir != "" && last.DataDir != d.Path
	pathKnown := r.Etcd.Error == "" && !d.Assumed
	olderData := func() bool {
		return d.ClusterID != "" && d.ClusterID != last.ClusterID && d.Began != nil && d.Began.Before(last.Time)
	}
	return otherPath && pathKnown && (d.Missing || olderData())
}

func (r *Report) openManifest() string {
	file := r.component("etcd").File
	if file == "" {
		file = "etcd.yaml"
	}
	return "vi " + hint.Path(r.Manifests.Path+"/"+file)
}

// misplaced is the verdict if a manifest of etcd names the wrong directory.
func (c *ControlPlane) misplaced() bool {
	var nodes []*Node
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Report != nil && !n.Excluded && n.Report.misplacement() != "" {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) == 0 {
		return false
	}
	c.Verdict.State = StateDown
	if c.quorate() {
		c.Verdict.State = StateDegraded
	}
	c.Verdict.Message = fmt.Sprintf("On %s, %s", english.List(names(nodes)), nodes[0].Report.misplacement())
	if slices.ContainsFunc(nodes, func(n *Node) bool { return n.Report.Health.Serves }) {
		c.step(DoSave, "", "")
	}
	for _, n := range nodes {
		step := n.Report.correctPath()
		if step.Do == DoOn {
			step.Node = n.Name
		}
		if !slices.Contains(c.Verdict.Steps, step) { // fix-paths is for all nodes
			c.Verdict.Steps = append(c.Verdict.Steps, step)
		}
	}
	c.step(DoStatus, "", "")
	return true
}
