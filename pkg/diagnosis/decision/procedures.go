package decision

// This file has the actions that are the procedure of another command. recover only carries one out if the decision begins with it.

// Resume finishes an unfinished restore or rejoin.
type Resume struct {
	Run     string
	Working bool // all its nodes are still at work, so the user only has to watch
}

// Traits implements Action.
func (a Resume) Traits() Traits { return Traits{Name: "resume", Arg: a.Run, By: Workstation} }

// Rollback rolls back an unfinished restore or rejoin.
type Rollback struct{ Run string }

// Traits implements Action.
func (a Rollback) Traits() Traits { return Traits{Name: "rollback", Arg: a.Run, By: Workstation} }

// FixPaths points etcd at its current data on all nodes, and blocks its earlier paths.
type FixPaths struct{}

// Traits implements Action.
func (FixPaths) Traits() Traits { return Traits{Name: "fix-paths", By: Workstation} }

// Compact saves a snapshot, compacts the history, defragments members, and disarms the alarm NOSPACE.
type Compact struct {
	Members []string // in this order
	Full    bool     // etcd already refuses all writes
}

// Traits implements Action.
func (Compact) Traits() Traits { return Traits{Name: "compact", By: Workstation} }

// Rejoin gives a node the data of the quorum.
type Rejoin struct {
	StartsKubelet bool // after it has disabled the old etcd; only recover does that
}

// Traits implements Action.
func (Rejoin) Traits() Traits { return Traits{Name: "rejoin", By: Workstation} }

// KeepCopy saves newer data that a rejoin would only keep as files on its node. recover shows that data as a risk instead.
type KeepCopy struct{}

// Traits implements Action.
func (KeepCopy) Traits() Traits { return Traits{Name: "keep copy", By: Workstation, Holds: NoStep} }

// Restore gives all members the data with the least loss.
type Restore struct {
	Unlock  []string // members that have locked their data, and do not serve
	Protect []Step   // keep etcd from overwriting a damaged database until the restore begins
	Deleted bool     // a client has deleted the keys. An archive has that deletion, too, so only the user can name the moment
}

// Traits implements Action.
func (Restore) Traits() Traits { return Traits{Name: "restore", By: Workstation} }

// RestoreWithout is a restore that is only possible if the user gives up some nodes. The next decision then has a Restore.
type RestoreWithout struct {
	OnlyIf    string   // the condition for that; may be ""
	Exclude   []string // nodes that the user still has to exclude
	Destroyed []string // members that the user has to assert as destroyed, because the old cluster could continue with them
	Unlocks   bool     // members have to be stopped first
}

// Traits implements Action.
func (RestoreWithout) Traits() Traits { return Traits{Name: "restore without"} }
