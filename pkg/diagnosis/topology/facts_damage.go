package topology

import (
	"slices"
	"strings"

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

// DataAtRisk returns clauses about the damage that the nodes report, or "" if there is none, or if a quorum serves undisputed
// data that can replace it.
func (c *ControlPlane) DataAtRisk() string {
	if c.quorate() && !c.Divergent {
		return ""
	}
	return strings.Join(clausesOn(c.damaged(), (*Report).damage), "; ")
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
