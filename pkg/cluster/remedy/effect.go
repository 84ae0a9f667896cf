package remedy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// Effect is what a remedy does to the cluster's data. The zero value means "not known". nodefix.Effect describes what
// one action does to programs and files.
type Effect struct {
	Serves   *Copy      // the data that the cluster has afterwards; nil if that is not known
	Unknown  string     // a clause that says why Serves is nil; may be ""
	Complete bool       // nothing suggests that Serves lacks an acknowledged write of its own history
	SetAside []SetAside // readable data that reaches further, or may have another history
}

// Copy is the data of a member, a directory, a file or an archive.
type Copy struct {
	Name     string `json:"name"`
	Revision int64  `json:"revision"`
}

func (d data) copy() *Copy { return &Copy{Name: d.name, Revision: d.Revision} }

// LosesNothing reports whether the data that serves is known to be complete, and no readable copy has other writes.
func (e Effect) LosesNothing() bool {
	return e.Serves != nil && e.Complete && !slices.ContainsFunc(e.SetAside, func(a SetAside) bool { return a.Risk != "" })
}

// computeEffect sets the effect and its risks, as far as the survey shows them. A restore gets its effect later, from its
// source. The effect of an unfinished run stays unknown.
func (r *Remedy) computeEffect() {
	switch r.Kind {
	case Rejoin:
		r.compareRejoining()
		r.Effect.Complete = r.Effect.Serves != nil
	case Act, Compact:
		r.keepData()
	case FixPaths:
		r.followPaths()
	case Rollback:
		r.Effect.Unknown = "the members get the data from before that run again, and the next diagnosis shows its state"
	}
	r.addRisks(r.Effect.SetAside)
}

// keepData sets the effect of a remedy with which the members keep their data.
func (r *Remedy) keepData() {
	best, doubt := r.Plane.WouldServe()
	r.Effect.Unknown = doubt
	if best == nil {
		return
	}

	kept := data{Copy: best.Copy(), name: best.Name}
	kept.Revision = max(kept.Revision, best.Report.Health.Revision) // the database of a running etcd is a moment behind
	if doubt == "" {
		r.Effect = Effect{Serves: kept.copy(), Complete: true}
	}
	if best.State != topology.Serving && r.has(r.mayStartEtcd) {
		r.Effect.SetAside = r.newerThan(kept)
	}
}

// followPaths sets the effect of fix-paths. The survey has not read a directory at which a member is pointed.
func (r *Remedy) followPaths() {
	movesMember := slices.ContainsFunc(r.Plane.Nodes, func(n topology.Node) bool { return n.Report != nil && n.Report.Data.MovedTo != "" })
	if v := r.Plane.Verdict; movesMember && v.Serving < v.Quorum {
		r.Effect.Unknown = "etcd gets the directory of the last restore or rejoin, which was not read"
		return
	}
	r.keepData()
}

func (r *Remedy) mayStartEtcd(s decision.Step) bool {
	n := r.Plane.Node(s.On)
	return n != nil && n.Report != nil && n.Report.MayStartEtcd(s.Do)
}

// newerThan returns the directories and the user's backup, if they continue the history of some data. Once etcd serves that data,
// its new writes have the same revisions.
func (r *Remedy) newerThan(kept data) []SetAside {
	var others []data
	for i := range r.Plane.Nodes {
		others = append(others, directories(&r.Plane.Nodes[i])...)
	}
	if backup := r.Plane.Backup(); backup != nil {
		others = append(others, data{Copy: backup.Copy(), name: backup.Path})
	}
	return slices.DeleteFunc(setAside(kept, others), func(a SetAside) bool { return a.Risk != Loss || a.Revision <= kept.Revision })
}

// Consents returns all risks of the remedy. Its actions need their previews for that, and a restore its source.
func (r *Remedy) Consents() []Risk {
	all := Remedy{Risks: append([]Risk{}, r.Risks...)}
	switch {
	case r.Source != nil:
		all.Risks = append([]Risk{}, r.sourceRisks...)
	case r.Kind == Act: // the nodes may have refused some actions since the survey
		all.Risks = []Risk{}
		all.addRisks(r.Effect.SetAside)
	}

	for _, a := range r.Actions {
		for _, risk := range a.Consents() {
			all.risk(Risk(risk), true)
		}
		all.risk(Divergent, r.Discards(a))
	}

	_, ofKubelets := r.Proposed().Kubelets()
	for _, risk := range ofKubelets {
		all.risk(risk, true)
	}
	all.risk(Reconfigure, r.leavesOut && r.Kind == Restore)
	all.risk(Corrupt, r.Source != nil && r.Source.Corrupt)
	return all.Risks
}

// Discards reports whether an action takes writes out of the cluster that only its node has.
func (r *Remedy) Discards(a *Action) bool {
	return decision.Is[decision.MoveAside](a.step) && r.Plane.Node(a.Node).HasWrites()
}

// WithoutQuorum returns a node whose member an action restarts, although the quorum needs it. It returns "" if there is none.
func (r *Remedy) WithoutQuorum() string {
	if at := slices.IndexFunc(stepsOf(r.Actions), r.pausesCluster); at >= 0 {
		return r.Actions[at].Node
	}
	return ""
}
