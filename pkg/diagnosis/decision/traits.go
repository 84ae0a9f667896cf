package decision

// Action is one thing that recover or a person does. Each kind is a struct, whose fields are its arguments.
type Action interface{ Traits() Traits }

// Traits contains all that the guards and recover know about an action. With the zero value, a person has to act, and all later
// steps wait.
type Traits struct {
	Name string // "action" in the JSON of recover, such as "start kubelet"
	Arg  string // "arg" in that JSON, such as the name of a component

	By    Performer
	Holds Scope
	Etcd  Reach

	Starts  bool // it only starts a program that is down, so its failure does not keep other nodes from starting theirs
	Hurries bool // while a node boots, time has the same effect
}

// Performer carries out an action.
type Performer int

// The performers.
const (
	Person      Performer = iota
	Workstation           // recover, with the procedure of another command
	OwnNode               // the node of the step
	OtherMember           // a member that serves and stays, because the action changes the records of the cluster
)

// Scope is the set of later steps that depend on a step.
type Scope int

// The scopes.
const (
	AllSteps Scope = iota
	SameNode
	NoStep
)

// Reach is what an action may do to the etcd of its node.
type Reach int

// The reaches.
const (
	LeavesEtcd     Reach = iota
	StopsEtcd            // or keeps it from starting
	UnblocksEtcd         // it changes files, so that the next start of a crash-looping etcd may succeed
	ThroughKubelet       // it starts or restarts the kubelet or its runtime, which may start etcd
	StartsEtcd           // if that is stopped
	RestartsEtcd         // with the same files
	RepairsEtcd          // it changes the manifest or the image, and restarts etcd
	EditsEtcd            // it changes a flag: a kubelet restarts etcd, and systemd does not
	RepointsEtcd         // it restarts etcd with another directory, so the report describes the wrong data
	IfFileIsEtcd         // like RepairsEtcd if the file Arg is a manifest of etcd; otherwise like LeavesEtcd
)

// onNode returns the traits of a fix that only concerns its own node.
func onNode(name, arg string, reach Reach) Traits {
	return Traits{Name: name, Arg: arg, By: OwnNode, Holds: SameNode, Etcd: reach}
}

// starting returns the traits of a fix that only starts a program.
func starting(name, arg string, reach Reach) Traits {
	t := onNode(name, arg, reach)
	t.Starts = true
	return t
}

// hurrying returns the traits of a fix that does what time may do, too.
func hurrying(name, arg string, reach Reach) Traits {
	t := onNode(name, arg, reach)
	t.Hurries = true
	return t
}

// ifEtcd returns a reach if the component is etcd, and otherwise LeavesEtcd.
func ifEtcd(component string, reach Reach) Reach {
	if component == "etcd" {
		return reach
	}
	return LeavesEtcd
}
