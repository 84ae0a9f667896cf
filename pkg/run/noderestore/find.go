package noderestore

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// IsDecision reports whether a name is the ID of a decision, which all nodes share, and not the name of one
// node's run.
func IsDecision(name string) bool { return notation.IsRunID(name) }

// Find returns the run with a name. runs are sorted by time. The ID of a decision selects the run that
// carries it out: the unfinished one, or else the last one. "" selects the unfinished run, or else the last
// of all runs.
func Find(runs []journal.Summary, name string) (journal.Summary, error) {
	var found *journal.Summary
	for i := range runs {
		r := &runs[i]
		if name != "" && !hasName(r, name) {
			continue
		}
		if found == nil || r.State.Outcome == "" || found.State.Outcome != "" {
			found = r
		}
	}

	if found == nil {
		return journal.Summary{}, fmt.Errorf("%w: %q", journal.ErrNoRun, name)
	}
	return *found, nil
}

// hasName reports whether name is the name of a run, or the ID of the decision that the run carries out.
func hasName(r *journal.Summary, name string) bool {
	if name == r.Name {
		return true
	}
	return IsDecision(name) && decisionOf(r) == name
}

// decisionOf returns the ID of the decision that a run carries out, or "". In the plan of a rejoin, the ID
// is a top-level field.
func decisionOf(r *journal.Summary) string {
	var plan struct {
		ID       string
		Decision struct{ ID string }
	}
	if err := json.Unmarshal(r.Plan, &plan); err != nil {
		return ""
	}
	return cmp.Or(plan.Decision.ID, plan.ID)
}

// Seen returns this node's evidence for the highest revision of its cluster.
func Seen(facts *node.Facts) []revision.Evidence {
	var all []revision.Evidence
	if s := facts.Live.Status; facts.Live.Err == nil && s.Err == nil {
		live := revision.Evidence{Source: "status of " + s.Endpoint, Revision: s.Revision, MemberID: s.MemberID, Voters: facts.Data.Source.Voters()}
		// If its data was replaced, or if that is not known, the member may have reached a higher revision before.
		unknown := facts.Data.Running && facts.Data.SourceErr != nil
		if facts.Data.Source.Forgotten || unknown {
			live.MemberID = 0
		}
		all = append(all, live)
	}

	if facts.Data.Source.Proven > 0 {
		all = append(all, facts.Data.Source.Evidence())
	}

	// An earlier restore proves the revision at which it started, even if its data is missing. The clock
	// cannot replace this evidence: a restore may start further above the previous one than the time
	// between them accounts for.
	for _, r := range facts.Runs.Runs {
		if plan, err := Decode(r.Plan); err == nil && r.State.Committed {
			all = append(all, revision.Evidence{Source: "run " + r.Name, Revision: plan.Decision.Revision})
		}
	}

	return all
}
