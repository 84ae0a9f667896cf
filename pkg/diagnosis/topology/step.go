package topology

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
	DoFetch     Do = "fetch"     // salvages the data directory Arg of Node into a file on this machine
	DoSalvage   Do = "salvage"   // of the data directory Arg of Node, into the file Arg.db there
	DoAsk       Do = "ask"       // asks further nodes, at the addresses in Arg
	DoNote      Do = "note"      // Arg describes what the user has to do without a command
	DoElsewhere Do = "elsewhere" // Arg is a command for other hosts
	DoLogin     Do = "login"     // to Node by hand, which shows why it cannot be asked
	DoStop      Do = "stop"      // keeps the pods of a StatefulSet from starting
	DoRecover   Do = "recover"   // carries out actions of the decision
	DoLeaveOut  Do = "leave out" // shows how to restore without nodes that are gone permanently
)

// Step is one step for the user.
type Step struct {
	Do   Do
	Node string
	Arg  string
}
