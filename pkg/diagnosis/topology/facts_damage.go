package topology

import (
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/restore/datacopy"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// damage returns a clause about the damage that the node reports for its member's data, or "". A verdict about another
// problem may only call the data unaffected if this is "".
func (r *Report) damage() string {
	d := &r.Data
	isCorrupt := func(alarm string) bool { return strings.Contains(alarm, schema.AlarmCorrupt) }
	switch {
	case !r.Role.HasEtcd():
		return ""
	case slices.ContainsFunc(r.Health.Alarms, isCorrupt):
		return "etcd has raised the alarm CORRUPT"
	case r.emptied():
		return "etcd serves an empty cluster"
	case r.Health.Serves, d.Unread, r.hidden():
		return ""
	case d.Missing, r.blank():
		return "etcd's data is missing"
	case d.NoLog, d.ShortLog, d.Remains != nil, d.DatabaseError != "" && !d.InUse:
		return "etcd's data is damaged"
	case !r.etcd().IsKnown() && (r.rejected() || r.wentBack() || r.mayEndForData()):
		return "etcd ends with an error that may be about its data"
	}
	return ""
}

func (n *Node) mayEndForData() bool { return n.Report.mayEndForData() }

// damaged returns the nodes that report damage, except those that the user has excluded.
func (c *ControlPlane) damaged() []*Node {
	return c.where(func(n *Node) bool { return n.Report != nil && !n.Excluded && n.Report.damage() != "" })
}

// WouldServe returns the member with the best of the data that the cluster has if nothing is restored or replaced, or nil. doubt is
// a clause if it is not known that this data serves, and that it is complete.
func (c *ControlPlane) WouldServe() (best *Node, doubt string) {
	members := c.keptIn(Serving)
	serves := c.quorate() && len(members) > 0
	if !serves {
		members = c.keptIn(Serving, NoLeader, Hanging, NoAnswer, Stopped)
	}
	best = datacopy.BestCopy(members, (*Node).Copy)

	switch {
	case c.Divergent:
		return best, "the members have different data"
	case serves:
		return best, ""
	case len(c.damaged()) > 0:
		return best, strings.Join(clausesOn(c.damaged(), (*Report).damage), "; ")
	}
	return best, c.doubtAboutQuorum(members)
}

// doubtAboutQuorum returns a clause unless some members are a quorum that has each acknowledged write.
func (c *ControlPlane) doubtAboutQuorum(members []*Node) string {
	forgot := reportingIn(members, func(r *Report) bool { return r.Data.Forgotten })
	switch text, intact := dataClause(c.keptIn(Stopped)); {
	case len(members) == 0 || len(members) < c.Verdict.Quorum:
		return "too few members show their data"
	case len(members)-len(forgot) < c.Verdict.Quorum:
		return list(forgot) + " started without the earlier data"
	case !intact:
		return text
	}
	return ""
}

// unlessDamaged returns a sentence that rules out a problem of the data. If nodes report damage, it describes that instead.
func (c *ControlPlane) unlessDamaged(sentence string) string {
	if clauses := clausesOn(c.damaged(), (*Report).damage); len(clauses) > 0 {
		return secondProblem(strings.Join(clauses, "; "))
	}
	return sentence
}

// unlessDamaged is like ControlPlane.unlessDamaged for one node.
func (r *Report) unlessDamaged(sentence string) string {
	if clause := r.damage(); clause != "" {
		return secondProblem(clause)
	}
	return sentence
}

func secondProblem(clause string) string { return "There is a second problem: " + clause + "." }

// Sentences for unlessDamaged.
const (
	noRestoreNeeded = "The data is not affected, and no restore is needed."
	noRestoreHelps  = "A restore does not help."
)
