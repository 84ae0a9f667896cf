package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/internal/base/effect"
)

// Do is the kind of a step.
type Do string

// The kinds of steps.
const (
	DoWatch     Do = "watch"     // status --watch
	DoStatus    Do = "status"    // again
	DoResume    Do = "resume"    // run Arg
	DoRollback  Do = "rollback"  // run Arg
	DoSave      Do = "save"      // into a new file whose name ends with Arg; from Node, if set
	DoPlan      Do = "plan"      // of Arg, or of the snapshot that was saved
	DoRun       Do = "run"       // of a snapshot
	DoRuns      Do = "runs"      // shows run Arg
	DoRejoin    Do = "rejoin"    // of Node
	DoRebuild   Do = "rebuild"   // of a snapshot, on the machines that were asked
	DoCheck     Do = "check"     // compares more than status does
	DoFixPaths  Do = "fix-paths" // on all nodes
	DoEtcdctl   Do = "etcdctl"   // with the arguments Arg, on a serving member, or on Node
	DoRemove    Do = "remove"    // of the member with the ID Arg
	DoOn        Do = "on"        // Arg is a command for Node
	DoFetch     Do = "fetch"     // copies the directory Arg of Node to this machine
	DoSalvage   Do = "salvage"   // of the data directory Arg of Node, into the file Arg.db there
	DoAsk       Do = "ask"       // asks further nodes, at the addresses in Arg
	DoNote      Do = "note"      // Arg describes what the user has to do without a command
	DoElsewhere Do = "elsewhere" // Arg is a command for other hosts
	DoLogin     Do = "login"     // to Node by hand, which shows why it cannot be asked
	DoStop      Do = "stop"      // keeps the pods of a StatefulSet from starting
	DoLeaveOut  Do = "leave out" // shows how to restore without nodes that are gone permanently
)

// Step is one step for the user.
type Step struct {
	Do   Do
	Node string
	Arg  string
}

func (c *ControlPlane) step(do Do, node, arg string) {
	c.Verdict.Steps = append(c.Verdict.Steps, Step{do, node, arg})
}

// withEffect records the meaning of a step, and returns the step.
func (c *ControlPlane) withEffect(e effect.Effect, s Step) Step {
	if c.effects == nil {
		c.effects = map[Step]effect.Effect{}
	}
	c.effects[s] = e
	return s
}

// act adds a step that this program can also carry out by itself.
func (c *ControlPlane) act(e effect.Effect, s Step) {
	c.Verdict.Steps = append(c.Verdict.Steps, c.withEffect(e, s))
}

// EffectOf returns the meaning of a step of the verdict.
func (c *ControlPlane) EffectOf(s Step) effect.Effect { return c.effects[s] }

// hasStep reports whether a step of the verdict has an effect on a node.
func (c *ControlPlane) hasStep(e effect.Effect, n *Node) bool {
	return slices.ContainsFunc(c.Verdict.Steps, func(s Step) bool { return s.Node == n.Name && c.effects[s] == e })
}
