package decision

import "slices"

// Action is one thing that the user or recover does.
type Action struct {
	Kind Kind
	Node string // "" if it is not for one node
	Arg  string
}

// Is reports whether the action is of one of these kinds.
func (a Action) Is(kinds ...Kind) bool { return slices.Contains(kinds, a.Kind) }

// Kind is the meaning of an action.
type Kind string

// These kinds become the step of the same name, see topology.Do.
const (
	Watch    Kind = "watch"
	Status   Kind = "status"
	Check    Kind = "check"
	Ask      Kind = "ask"
	Login    Kind = "login"
	Resume   Kind = "resume"
	Rollback Kind = "rollback"
	FixPaths Kind = "fix-paths"
	Save     Kind = "save"
	Salvage  Kind = "salvage"
	Plan     Kind = "plan"
	LeaveOut Kind = "leave out"
	Rebuild  Kind = "rebuild"
	Rejoin   Kind = "rejoin"
	Remove   Kind = "remove"
	Etcdctl  Kind = "etcdctl"
	Command  Kind = "on"
	Note     Kind = "note"
)

// The commands of these kinds depend on how Node is set up.
const (
	ShowLog     Kind = "show log" // of the component Arg
	ShowDiskUse Kind = "show disk use"
	ShowData    Kind = "show data"

	FindManifest   Kind = "find manifest" // of etcd, and put it back
	FindFiles      Kind = "find files"    // of Kubernetes, and put them back
	FixKubelet     Kind = "fix kubelet"   // or its runtime, if a start alone is useless
	FixEtcd        Kind = "fix etcd"      // if each start fails
	FixProgram     Kind = "fix program"   // like FixEtcd, for the component Arg
	PullImage      Kind = "pull image"    // of the component Arg again, because its program is damaged
	StartRuntime   Kind = "start runtime"
	StartKubelet   Kind = "start kubelet"
	RestartKubelet Kind = "restart kubelet"
	StartEtcd      Kind = "start etcd"
	StopEtcd       Kind = "stop etcd"
	MoveAside      Kind = "move aside" // the data of the member
)

// These kinds bring back a program on Node.
const (
	RestartComponent Kind = "restart"       // Arg is etcd or another component of the control plane, in a pod or a unit
	StartUnit        Kind = "start unit"    // Arg is a systemd unit that the control plane needs, other than etcd's
	DisableSwap      Kind = "disable swap"  // also for the next boot, and restart the kubelet
	SetHostname      Kind = "set host name" // to the name in the kubelet's certificate, and restart the kubelet
	EndLeftover      Kind = "end leftover"  // an etcd outside its pod that has the data and does not answer, and restart the kubelet
	GiveData         Kind = "give data"     // to the user of etcd's unit, and start the unit
)

// WithoutKubelet is the argument with which StartRuntime first stops the kubelet, so that no pod starts.
const WithoutKubelet = "without kubelet"

// Starts returns the kinds that start or restart a program which is etcd, or may run it.
func Starts() []Kind {
	return []Kind{StartRuntime, StartKubelet, RestartKubelet, StartEtcd, RestartComponent, DisableSwap, SetHostname, EndLeftover, GiveData}
}

// ReplaceEvents gives Node a new member of the etcd for events, which copies the data of the other members.
const ReplaceEvents Kind = "replace events member"

// MarkControlPlane gives the Node object of Node the label of the control plane.
const MarkControlPlane Kind = "mark control plane"

// WithTaint is the argument with which MarkControlPlane also adds the taint.
const WithTaint = "with taint"

// Afterwards is what remains for the user after the actions before it, in Arg. Unlike a Note, it is not a condition for later ones.
const Afterwards Kind = "afterwards"

// These kinds belong to a compaction.
const (
	Compact    Kind = "compact" // up to the revision Arg
	Defragment Kind = "defragment"
	Disarm     Kind = "disarm" // etcd's alarms
)

// These kinds belong to a rejoin.
const (
	PublishPeerURL Kind = "publish peer URL" // of the only member, so that another one can reach it
	KeepCopy       Kind = "keep copy"        // saves newer data that a rejoin would only keep as files on the node
	GiveUp         Kind = "give up"          // a rejoin that only the user may start, because it may be needless or lose keys
)

// These kinds precede the Plan of a restore.
const (
	SaveHistory  Kind = "save history"  // of an etcd from which a client has deleted the keys
	StopRestarts Kind = "stop restarts" // of a crash-looping etcd, which could overwrite what a repair needs
	LastResort   Kind = "last resort"   // Arg is the condition for the restore
	Unlock       Kind = "unlock"        // stops an etcd that has locked its data, and does not serve
	SaveMember   Kind = "save member"   // makes the snapshot from the member with the best data
	SaveOlder    Kind = "save older"    // makes the snapshot from the directory Arg, which no member uses
)
