// Package remedy finds the part of a decision of the diagnosis that this program can carry out by itself, and the data for it.
package remedy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
)

var (
	// ErrManual is returned if the next step is one for the user.
	ErrManual = errors.New("manual action required")
	// ErrNotAccepted is returned if the user has not accepted a risk.
	ErrNotAccepted = errors.New("you have not accepted this risk")
	// ErrOutdated is returned if the cluster needs another remedy than the one that the user has accepted.
	ErrOutdated = errors.New("the cluster has changed since the diagnosis")
)

// Kind is the procedure of a remedy.
type Kind string

// The kinds.
const (
	Nothing  Kind = "nothing"
	Wait     Kind = "wait"   // the cluster is starting
	Manual   Kind = "manual" // the first step is one for the user
	Resume   Kind = "resume"
	Rollback Kind = "rollback"
	FixPaths Kind = "fix-paths"
	Rejoin   Kind = "rejoin"
	Restore  Kind = "restore"
	Compact  Kind = "compact" // and defragment
	Act      Kind = "act"     // single actions on the nodes, such as the start of a kubelet
)

// Acts reports whether a remedy of this kind changes the cluster.
func (k Kind) Acts() bool { return k != Nothing && k != Wait && k != Manual }

// Risk is a reason why --yes is not enough.
type Risk string

// The risks.
const (
	Unproven    Risk = "unproven"     // too few logs show that the data has every write
	Repair      Risk = "repair"       // the data is rebuilt from a damaged database
	Loss        Risk = "loss"         // a part of the database or the log is lost, or newer data is set aside
	Backup      Risk = "backup"       // the writes after a backup are lost
	Divergent   Risk = "divergent"    // data of another history is set aside, or the backup is from another cluster
	Corrupt     Risk = "corrupt"      // the data has the alarm CORRUPT
	OtherRun    Risk = "other-run"    // recover has not started the run from this account
	OtherSource Risk = "other-source" // the data is not from the argument
	Compaction  Risk = "compaction"   // the old revisions remain only in a snapshot

	Restart     = Risk(nodefix.Restart)     // a program that is started or restarted may be stopped on purpose
	Reconfigure = Risk(nodefix.Reconfigure) // files or the membership change
	Safeguards  = Risk(nodefix.Safeguards)  // an API server loses settings for audit or admission
)

// Risks returns all risks.
func Risks() []Risk {
	return []Risk{Unproven, Repair, Loss, Backup, Divergent, Corrupt, OtherRun, OtherSource, Compaction, Restart, Reconfigure, Safeguards}
}

// Remedy is the beginning of the advice for a control plane.
type Remedy struct {
	Kind  Kind
	Plane *topology.ControlPlane
	Risks []Risk // for a restore, those that the survey shows; see Search.RisksOf
	Rest  bool   // steps for the user follow

	Run     string          // to resume or roll back
	Members []string        // to rejoin or to defragment, in this order
	Stop    []string        // members that lock the data for a restore
	Start   []string        // members whose rejoin has to start the kubelet; see Kubelets
	Protect []topology.Step // keep etcd from overwriting a damaged database; a salvage at once replaces them

	SetAside []SetAside // by a rejoin; for a restore, see Search.SetAsideBy
	Served   int64      // revision of the members that a rejoin copies
	Newer    string     // node with a higher revision than that; "" if there is none

	Actions     []*Action // in their order
	Afterwards  []string  // what remains for the user after the actions
	afterChecks bool      // a failed check is their reason, and not the diagnosis
}

// Choose returns the remedy for the goal of the diagnosis. argument is true if the user has named a backup. tried has the
// actions that were carried out or refused before.
func Choose(plane *topology.ControlPlane, argument bool, tried ...decision.Action) *Remedy {
	r := &Remedy{Kind: Manual, Plane: plane}
	d := plane.Decision()
	switch d.Goal {
	case decision.NoChange:
		r.Kind = Nothing
	case decision.ToWait:
		r.Kind = Wait
	case decision.ToResume:
		r.continueRun(Resume)
	case decision.ToRollBack:
		r.continueRun(Rollback)
	case decision.ToFixPaths:
		r.Kind = FixPaths
		r.Rest = !d.Only(decision.FixPaths, decision.Status)
	case decision.ToCompact:
		r.chooseCompaction()
	case decision.ToRejoin:
		r.chooseMembers(d.Actions)
		r.compareRejoining()
	case decision.ToRestore:
		r.chooseRestore(d.Actions, argument)
	}

	if d.State == topology.StateHealthy && argument && neverWritten(plane) {
		r.Kind = Restore
		r.Risks = []Risk{Backup}
	}
	r.startRuntimes(tried)
	if r.Kind == Manual {
		r.chooseActions(tried)
	}
	if (r.Kind == Manual || r.Kind == Act) && isChanging(plane) {
		r.Kind = Wait
		r.Actions = nil
	}
	if r.Kind == Manual && plane.Booting() {
		r.Kind = Wait
	}

	restoresSalvage := r.Kind == Restore && plane.Verdict.Salvage != nil
	usesMemberData := r.Kind == Rejoin || r.Kind == FixPaths || restoresSalvage
	r.risk(OtherSource, argument && usesMemberData)
	return r
}

// isChanging reports whether a node is still carrying out an action, as after a recover that was killed.
func isChanging(plane *topology.ControlPlane) bool {
	return len(plane.Runs) == 0 && slices.ContainsFunc(plane.Nodes, func(n topology.Node) bool { return n.Report != nil && n.Report.Busy })
}

// neverWritten reports whether no member has ever stored a key.
func neverWritten(plane *topology.ControlPlane) bool {
	return !slices.ContainsFunc(plane.Nodes, func(n topology.Node) bool { return n.Report == nil || n.Report.Revision() != 1 })
}

// EmptyAndAlone reports whether the only node serves, and has never stored a key. It may be a first member that has lost its data.
func (r *Remedy) EmptyAndAlone() bool {
	return r.Kind == Nothing && len(r.Plane.Nodes) == 1 && neverWritten(r.Plane)
}

// risk adds a risk if it applies, and is not listed yet.
func (r *Remedy) risk(risk Risk, applies bool) {
	if applies && !slices.Contains(r.Risks, risk) {
		r.Risks = append(r.Risks, risk)
	}
}

// continueRun takes the last unfinished run.
func (r *Remedy) continueRun(direction Kind) {
	r.Kind = direction
	r.Run = slices.MaxFunc(r.Plane.Runs, func(a, b topology.Run) int { return strings.Compare(a.Name, b.Name) }).ID()
	r.risk(OtherRun, !isOwn(r.Run))
}

// chooseMembers takes the rejoins up to the first action that is for the user.
func (r *Remedy) chooseMembers(actions []decision.Action) {
	r.Rest = slices.ContainsFunc(r.Plane.Nodes, func(n topology.Node) bool { return n.Error != "" && !n.Excluded })
	for i, a := range actions {
		n := r.Plane.Node(a.Node)
		rejoinsNext := i+1 < len(actions) && actions[i+1] == decision.Action{Kind: decision.Rejoin, Node: a.Node}
		switch {
		case a.Is(decision.StartKubelet) && rejoinsNext && !n.Asserted():
			r.Start = append(r.Start, n.Name)
		case a.Is(decision.KeepCopy):
			r.Newer = n.Name
		case a.Is(decision.Rejoin) && n != nil && n.Report != nil && !n.Excluded:
			r.Kind = Rejoin
			r.Members = append(r.Members, n.Name)
		default:
			r.Rest = true
			return
		}
	}
}

// chooseRestore takes a restore, unless one of its preparations is for the user. Only the user can leave out a node.
func (r *Remedy) chooseRestore(actions []decision.Action, argument bool) {
	s := r.Plane.Verdict.Salvage
	mustSaveHistory := r.Deleted() && (!argument || s != nil)
	if len(stillToExclude(r.Plane)) > 0 || mustSaveHistory {
		return
	}

	for _, a := range actions {
		switch a.Kind {
		case decision.StopRestarts:
			r.Protect = append(r.Protect, r.Plane.StepsOf(a)...)
		case decision.Unlock:
			r.Stop = append(r.Stop, a.Node)
		case decision.SaveHistory, decision.SaveMember, decision.SaveOlder, decision.Plan: // a Search finds the data
		default:
			return
		}
	}

	r.Kind = Restore
	r.Rest = r.Plane.CheckNotForced() != nil
	r.risk(Backup, s == nil)
	r.risk(Unproven, s != nil && !s.Majority && !s.Provable)
	r.risk(Repair, len(r.Protect) > 0)
	r.risk(Repair, s != nil && s.Repair)
}

// Deleted reports whether a client has deleted the keys. An archive then has that deletion, too, so only the user can name
// the right moment.
func (r *Remedy) Deleted() bool { return r.Plane.Decision().Has(decision.SaveHistory) }

// MayBeCrashing reports whether a member is in a state through which a crash loop passes: etcd locks its data for a moment,
// and its error appears only afterwards.
func (r *Remedy) MayBeCrashing() bool {
	passing := []topology.State{topology.Hanging, topology.NoAnswer, topology.Stopped}
	return slices.ContainsFunc(r.Plane.Nodes, func(n topology.Node) bool { return slices.Contains(passing, n.State) })
}

// Same reports whether two remedies do the same, for the same facts.
func (r *Remedy) Same(other *Remedy) bool { return r.facts() == other.facts() }

// StillFits reports whether an accepted remedy may begin, given the remedy of a later survey. A restore that stops members first
// chooses its source only afterwards, and asks again if that has other risks.
func (r *Remedy) StillFits(now *Remedy) bool {
	if r.Kind == Act {
		return r.stillActs(now)
	}
	if len(r.Stop) == 0 {
		return r.Same(now)
	}
	stopsMore := slices.ContainsFunc(now.Stop, func(name string) bool { return !slices.Contains(r.Stop, name) })
	return now.Kind == Restore && !stopsMore
}

func (r *Remedy) facts() string {
	text := fmt.Sprintln(r.Kind, r.Run, r.Members, r.Stop, r.Risks) // a kubelet may start by itself
	for _, a := range r.Actions {
		text += fmt.Sprintln(a.Decided())
	}
	if s := r.Plane.Verdict.Salvage; r.Kind == Restore && s != nil {
		text += fmt.Sprintln(s.From, s.Nodes, s.Revision)
		if log := r.Plane.Node(s.From).Report.Data.Log; log != nil {
			text += fmt.Sprint(log.LastIndex)
		}
	}
	return text
}
