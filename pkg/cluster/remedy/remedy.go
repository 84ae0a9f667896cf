// Package remedy is the command recover without its words. [Recover] repeats the diagnosis, takes the part of its decision that
// needs no person, computes the effect of that remedy, asks the user, and carries it out.
package remedy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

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
	Kind   Kind
	Plane  *topology.ControlPlane
	Choice topology.Choice // with which Recover has made the survey
	Risks  []Risk          // that the survey shows; see Consents
	Rest   bool            // steps for the user follow

	Run     string          // to resume or roll back
	Members []string        // to rejoin or to defragment, in this order
	Stop    []string        // members that lock the data for a restore
	Start   []string        // members whose rejoin has to start the kubelet; see Kubelets
	Protect []decision.Step // keep etcd from overwriting a damaged database; a salvage at once replaces them
	Newer   string          // node that rejoins, and has a higher revision than the quorum; "" if there is none
	Actions []*Action       // in their order

	Effect Effect
	Source *Source // of a restore; nil until a Search has found it

	proposed    *Remedy // see Proposed
	sourceRisks []Risk  // replace Risks once Source is known
	leavesOut   bool    // Recover has left out nodes that the user has not named
	afterChecks bool    // a failed check is the reason for the actions, and not the diagnosis
}

// Choose returns the remedy for the decision of the diagnosis. argument is true if the user has named a backup. tried has the
// steps that were taken or refused before.
func Choose(plane *topology.ControlPlane, argument bool, tried ...decision.Step) *Remedy {
	r := &Remedy{Kind: Manual, Plane: plane}
	switch d := plane.Decision(); {
	case d.State == topology.StateHealthy && argument && neverWritten(plane):
		r.Kind = Restore
		r.Risks = []Risk{Backup}
	case d.State == topology.StateHealthy:
		r.Kind = Nothing
	case d.Waits():
		r.Kind = Wait
	default:
		r.chooseProcedure(d, argument)
	}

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
	r.computeEffect()
	return r
}

// chooseProcedure takes the procedure with which a decision begins, if there is one.
func (r *Remedy) chooseProcedure(d decision.Decision, argument bool) {
	switch p := d.Procedure().(type) {
	case decision.Resume:
		r.continueRun(Resume, p.Run)
	case decision.Rollback:
		r.continueRun(Rollback, p.Run)
	case decision.FixPaths:
		r.Kind = FixPaths
		r.Rest = !d.Only(decision.Is[decision.FixPaths], decision.Is[decision.Status])
	case decision.Compact:
		r.Kind = Compact
		r.Members = p.Members
		r.Rest = r.Plane.Verdict.Serving < r.Plane.Verdict.Voters
		r.risk(Compaction, true)
	case decision.Rejoin, decision.KeepCopy:
		r.chooseRejoins(d.Steps)
	case decision.Restore:
		r.chooseRestore(p, argument)
	}
}

// Proposed returns the remedy as it was at its first question. A restore that has stopped members since then has a newer survey.
func (r *Remedy) Proposed() *Remedy { return cmp.Or(r.proposed, r) }

// isChanging reports whether a node is still carrying out an action, as after a recover that was killed.
func isChanging(plane *topology.ControlPlane) bool {
	return len(plane.Runs) == 0 && slices.ContainsFunc(plane.Nodes, func(n topology.Node) bool { return n.Report != nil && n.Report.Busy })
}

// neverWritten reports whether no member has ever stored a key.
func neverWritten(plane *topology.ControlPlane) bool {
	return !slices.ContainsFunc(plane.Nodes, func(n topology.Node) bool { return n.Report == nil || n.Report.Revision() != 1 })
}

// emptyAndAlone reports whether the only node serves, and has never stored a key. It may be a first member that has lost its data.
func (r *Remedy) emptyAndAlone() bool {
	return r.Kind == Nothing && len(r.Plane.Nodes) == 1 && neverWritten(r.Plane)
}

// risk adds a risk if it applies, and is not listed yet.
func (r *Remedy) risk(risk Risk, applies bool) {
	if applies && !slices.Contains(r.Risks, risk) {
		r.Risks = append(r.Risks, risk)
	}
}

// continueRun takes an unfinished run.
func (r *Remedy) continueRun(direction Kind, run string) {
	r.Kind = direction
	r.Run = run
	r.risk(OtherRun, !isOwn(run))
}

// chooseRejoins takes the rejoins up to the first step of another type.
func (r *Remedy) chooseRejoins(steps []decision.Step) {
	r.Rest = slices.ContainsFunc(r.Plane.Nodes, func(n topology.Node) bool { return n.Error != "" && !n.Excluded })
	for _, s := range steps {
		n := r.Plane.Node(s.On)
		rejoin, isRejoin := s.Do.(decision.Rejoin)
		switch {
		case decision.Is[decision.KeepCopy](s):
			r.Newer = n.Name
			continue
		case !isRejoin, s.Refusal != nil, n == nil, n.Report == nil, n.Excluded:
			r.Rest = true
			return
		case rejoin.StartsKubelet:
			r.Start = append(r.Start, n.Name)
		}
		r.Kind = Rejoin
		r.Members = append(r.Members, n.Name)
	}
}

// chooseRestore takes a restore, unless the user first has to save the history of deleted keys.
func (r *Remedy) chooseRestore(p decision.Restore, argument bool) {
	s := r.Plane.Verdict.Salvage
	if p.Deleted && (!argument || s != nil) {
		return
	}

	r.Stop = p.Unlock
	r.Protect = p.Protect
	r.Kind = Restore
	r.Rest = r.Plane.CheckNotForced() != nil
	r.risk(Backup, s == nil)
	r.risk(Unproven, s != nil && !s.Majority && !s.Provable)
	r.risk(Repair, len(r.Protect) > 0)
	r.risk(Repair, s != nil && s.Repair)
}

// deleted reports whether a client has deleted the keys, so that only the user can name the right moment.
func (r *Remedy) deleted() bool {
	restore, _ := r.Plane.Decision().Procedure().(decision.Restore)
	return restore.Deleted
}

// ReplacesSteps reports whether recover is the only next step, because it would do or await what has no other command.
func (r *Remedy) ReplacesSteps() bool {
	steps := decision.Reader{}.List(r.Plane.Decision().Steps)
	needsRecover := r.Kind != Manual && slices.ContainsFunc(steps, decision.Is[decision.Recover])
	return r.Kind == Act || needsRecover
}

// mayBeCrashing reports whether a member is in a state through which a crash loop passes: etcd locks its data for a moment,
// and its error appears only afterwards.
func (r *Remedy) mayBeCrashing() bool {
	passing := []topology.State{topology.Hanging, topology.NoAnswer, topology.Stopped}
	return slices.ContainsFunc(r.Plane.Nodes, func(n topology.Node) bool { return slices.Contains(passing, n.State) })
}

// same reports whether two remedies do the same, for the same facts.
func (r *Remedy) same(other *Remedy) bool { return r.facts() == other.facts() }

// stillFits reports whether an accepted remedy may begin, given the remedy of a later survey. A restore that stops members first
// chooses its source only afterwards, and asks again if that has other risks.
func (r *Remedy) stillFits(now *Remedy) bool {
	if r.Kind == Act {
		return r.stillActs(now)
	}
	if len(r.Stop) == 0 {
		return r.same(now)
	}
	stopsMore := slices.ContainsFunc(now.Stop, func(name string) bool { return !slices.Contains(r.Stop, name) })
	return now.Kind == Restore && !stopsMore
}

func (r *Remedy) facts() string {
	text := fmt.Sprintln(r.Kind, r.Run, r.Members, r.Stop, r.Risks) // a kubelet may start by itself
	for _, a := range r.Actions {
		text += fmt.Sprintln(a.Node, a.Name, a.Arg)
	}
	if s := r.Plane.Verdict.Salvage; r.Kind == Restore && s != nil {
		text += fmt.Sprintln(s.From, s.Nodes, s.Revision)
		if log := r.Plane.Node(s.From).Report.Data.Log; log != nil {
			text += fmt.Sprint(log.LastIndex)
		}
	}
	return text
}
