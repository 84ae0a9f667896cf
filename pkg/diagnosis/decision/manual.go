package decision

// This file has the work that only a person can do.

// OnlyIf contains the steps for a case that only the user can confirm. recover never takes them.
type OnlyIf struct {
	Condition string // such as "only if cp2 is gone permanently"
	Steps     []Step
}

// Traits implements Action.
func (OnlyIf) Traits() Traits { return Traits{Name: "only if"} }

// Task is work that has no command.
type Task struct {
	Text string // ends with "then" if it precedes other steps
}

// Traits implements Action.
func (Task) Traits() Traits { return Traits{Name: "task", Holds: SameNode} }

// Shell is a command for the node.
type Shell struct{ Command string }

// Traits implements Action.
func (Shell) Traits() Traits { return Traits{Name: "shell", Holds: SameNode} }

// Urgent is a command for the node on which the later steps of all nodes rely, such as one that stops etcd.
type Urgent struct{ Command string }

// Traits implements Action.
func (Urgent) Traits() Traits { return Traits{Name: "urgent"} }

// Elsewhere is a command for another machine than the node.
type Elsewhere struct{ Command string }

// Traits implements Action.
func (Elsewhere) Traits() Traits { return Traits{Name: "elsewhere", Holds: SameNode} }

// ShowLog shows why a component fails, although no cause is known.
type ShowLog struct {
	Command string // "" for a StatefulSet, because only the workstation knows its namespace
}

// Traits implements Action.
func (ShowLog) Traits() Traits { return Traits{Name: "show log", Holds: SameNode} }

// Manual removes a known cause on the node.
type Manual struct {
	Show string   // command that shows the cause; may be ""
	Fix  string   // in the imperative; may be ""
	Then []string // commands after the fix
}

// Traits implements Action.
func (Manual) Traits() Traits { return Traits{Name: "manual", Holds: SameNode} }

// Login logs in to the node, which shows why it cannot be asked.
type Login struct{}

// Traits implements Action.
func (Login) Traits() Traits { return Traits{Name: "login"} }

// Etcdctl runs etcdctl on the member of the node, or else on any member that serves.
type Etcdctl struct{ Args string }

// Traits implements Action.
func (Etcdctl) Traits() Traits { return Traits{Name: "etcdctl"} }

// StopPods keeps the pods of a StatefulSet from starting.
type StopPods struct{}

// Traits implements Action.
func (StopPods) Traits() Traits { return Traits{Name: "stop pods"} }
