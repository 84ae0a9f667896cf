package decision

// This file has the commands of this program that only a person starts.

// Status repeats the diagnosis, because the later steps depend on its result.
type Status struct {
	AsRoot bool // for one node
}

// Traits implements Action.
func (Status) Traits() Traits { return Traits{Name: "status"} }

// Wait repeats the diagnosis after some time.
type Wait struct {
	Watch bool // until the user ends it
}

// Traits implements Action.
func (Wait) Traits() Traits { return Traits{Name: "wait"} }

// Check compares more than status does.
type Check struct{}

// Traits implements Action.
func (Check) Traits() Traits { return Traits{Name: "check"} }

// Ask repeats the diagnosis with further hosts.
type Ask struct {
	Nodes []string // names of those that are known
	Hosts []string // their addresses
}

// Traits implements Action.
func (Ask) Traits() Traits { return Traits{Name: "ask"} }

// Recover runs recover, which has its own diagnosis.
type Recover struct {
	Exclude   []string
	Destroyed []string
}

// Traits implements Action.
func (Recover) Traits() Traits { return Traits{Name: "recover"} }

// Save saves a snapshot from the node, or else from the best member.
type Save struct {
	Suffix string // of the file's name; may be ""
}

// Traits implements Action.
func (Save) Traits() Traits { return Traits{Name: "save"} }

// Salvage makes a snapshot from a directory of the node that no member uses.
type Salvage struct {
	Dir   string
	Stays bool // the snapshot stays on the node, next to the directory
}

// Traits implements Action.
func (Salvage) Traits() Traits { return Traits{Name: "salvage"} }

// Plan shows what a restore would do.
type Plan struct {
	Snapshot string // "" for the one that an earlier step has saved, or else for one of the user's
}

// Traits implements Action.
func (Plan) Traits() Traits { return Traits{Name: "plan"} }

// LeaveOut shows how to restore without nodes that are gone permanently.
type LeaveOut struct{}

// Traits implements Action.
func (LeaveOut) Traits() Traits { return Traits{Name: "leave out"} }

// Rebuild installs the control plane on the machines that were asked.
type Rebuild struct{}

// Traits implements Action.
func (Rebuild) Traits() Traits { return Traits{Name: "rebuild"} }

// GiveUp is a rejoin that only the user may start, because it may be needless or lose keys.
type GiveUp struct{}

// Traits implements Action.
func (GiveUp) Traits() Traits { return Traits{Name: "give up"} }

// SalvageHere makes a snapshot from the data directory, with the command for one node.
type SalvageHere struct {
	Partial bool // the data is damaged
}

// Traits implements Action.
func (SalvageHere) Traits() Traits { return Traits{Name: "salvage here"} }

// RestoreHere restores a snapshot, with the command for one node.
type RestoreHere struct{}

// Traits implements Action.
func (RestoreHere) Traits() Traits { return Traits{Name: "restore here"} }

// ShowRun shows the journal of a run, with the command for one node.
type ShowRun struct{ Run string }

// Traits implements Action.
func (ShowRun) Traits() Traits { return Traits{Name: "show run"} }
