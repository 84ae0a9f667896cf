package cluster

import (
	"path"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// This file has the command for each type of step.

// command returns the command for a step, or "". saved is the file that the step Save creates.
func (o advice) command(plane *topology.ControlPlane, s decision.Step, saved string) string {
	switch a := s.Do.(type) {
	case decision.Task:
		return "# " + a.Text + ":"
	case decision.Shell:
		return o.on(plane.Node(s.On), a.Command)
	case decision.Elsewhere:
		return a.Command
	case decision.Etcdctl:
		return o.etcdctl(plane, s.On, a.Args)
	case decision.Login:
		if len(o.SSH) == 0 {
			return o.look(o.overSSH(plane))
		}
		return o.login(plane.Node(s.On))
	case decision.Ask:
		return o.askHosts(plane, a)
	case decision.Status:
		return o.status(plane)
	case decision.Wait:
		return o.wait(plane, a.Watch)
	case decision.Check:
		return hint.Plugin("check").List("exclude-node", o.exclude).For(o)
	}
	return o.changeCommand(plane, s, saved)
}

// changeCommand returns the command of this program for a step that saves or changes data, or "".
func (o advice) changeCommand(plane *topology.ControlPlane, s decision.Step, saved string) string {
	switch a := s.Do.(type) {
	case decision.Resume:
		if a.Working {
			return o.wait(plane, true)
		}
		return hint.Plugin("resume", a.Run).For(o)
	case decision.Rollback:
		return hint.Plugin("rollback", a.Run).For(o)
	case decision.Save:
		return saveCommand(plane, s.On, a.Suffix, saved).For(o)
	case decision.KeepCopy:
		return saveCommand(plane, s.On, s.On, saved).For(o)
	case decision.Salvage:
		return salvageCommand(s.On, a).For(o)
	case decision.Plan:
		return o.plan(plane, a.Snapshot, saved).For(o)
	case decision.LeaveOut:
		return hint.Plugin("plan").Switch("help").For(o)
	case decision.FixPaths:
		return hint.Plugin("fix-paths").Switch("yes").For(o)
	case decision.Rebuild:
		return hint.Plugin("rebuild", "SNAPSHOT").For(o)
	case decision.Rejoin:
		return o.rejoinOrRecover(plane, s.On)
	case decision.GiveUp:
		return o.Rejoin(plane, s.On)
	case decision.RemoveMember:
		return o.removal(plane, plane.Node(s.On))
	case decision.Recover:
		if o.again != nil {
			return o.again(a.Exclude, a.Destroyed).For(o)
		}
		return o.recover(plane).For(o)
	}
	return ""
}

// wait returns the command that repeats the diagnosis later.
func (o advice) wait(plane *topology.ControlPlane, watch bool) string {
	if !watch {
		return o.status(plane)
	}
	return hint.Plugin("status").When(o.StatefulSet.Target == "", "watch").For(o)
}

// plan returns the command that plans a restore. That of a StatefulSet includes all pods.
func (o advice) plan(plane *topology.ControlPlane, given, saved string) hint.Command {
	plan := hint.Plugin("plan", o.planned(plane, given, saved))
	if o.StatefulSet.Target != "" {
		return plan
	}
	return plan.Flag("members", o.members).Shell(exclusionFlags(plane))
}

// rejoinOrRecover returns the command for a rejoin. A user of recover repeats that for a host that was named, because only
// recover shows the data that a rejoin sets aside.
func (o advice) rejoinOrRecover(plane *topology.ControlPlane, name string) string {
	if n := plane.Node(name); o.again != nil && o.StatefulSet.Target == "" && n != nil && n.Host != "" {
		return o.status(plane)
	}
	return o.Rejoin(plane, name)
}

// salvageCommand returns the command that makes a snapshot from a directory of a node.
func salvageCommand(node string, a decision.Salvage) hint.Command {
	dir := notation.NodePath{Node: node, File: a.Dir}.String()
	file := path.Base(a.Dir) + ".db"
	if a.Stays {
		file = dir + ".db"
	}
	return hint.Plugin("save", file).Flag("node", dir).Flag("tail", "include")
}

// saveCommand returns the command that saves a snapshot. node and suffix may be "".
func saveCommand(plane *topology.ControlPlane, node, suffix, file string) hint.Command {
	if suffix != "" {
		file = strings.TrimSuffix(file, ".db") + "-" + suffix + ".db"
	}
	save := hint.Plugin("save", file).Flag("node", node)

	n, salvage := plane.Node(node), plane.Verdict.Salvage
	fromDisk := n != nil && n.Report != nil && n.Report.Health.Error != ""
	switch {
	case salvage == nil && fromDisk:
		return save.Flag("tail", "include")
	case salvage == nil, salvage.Running && plane.Node(salvage.From).State != topology.Hanging: // an earlier step stops a hanging etcd
		return save
	case !salvage.Majority:
		save = save.Flag("tail", "include")
	}
	return save.When(salvage.Damaged && !salvage.Repair, "allow-partial").Flag("base", salvage.Base)
}
