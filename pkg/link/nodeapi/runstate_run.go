package nodeapi

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// Run describes a run in the output of node runs.
type Run struct {
	Name      string      `json:"name"`
	State     string      `json:"state"` // complete, rolled back, abandoned, unfinished, going back, damaged
	Committed bool        `json:"committed"`
	Begun     *time.Time  `json:"begun,omitempty"`
	Changed   *time.Time  `json:"changed,omitempty"`
	GoingBack bool        `json:"goingBack,omitempty"`
	Working   bool        `json:"working,omitempty"`   // a process is working on the run
	Step      string      `json:"step,omitempty"`      // step of the last event
	StepError string      `json:"stepError,omitempty"` // error of the last step that failed
	Missing   []string    `json:"missing,omitempty"`   // members that had not joined the new cluster before the commit
	PlanHash  string      `json:"planSHA256,omitempty"`
	Error     string      `json:"error,omitempty"`  // why the run cannot be read
	Reason    reason.Code `json:"reason,omitempty"` // of Error

	*RunPlan // nil if the node cannot read the plan
}

// RunPlan contains the part of a run's plan that the list shows.
type RunPlan struct {
	Kind       string      `json:"kind"` // of the plan
	DecisionID string      `json:"decisionID"`
	ClusterID  string      `json:"clusterID"` // of the new cluster, hexadecimal
	Member     string      `json:"member"`
	Members    []string    `json:"members"` // names of the members of the new cluster
	Revision   int64       `json:"restoredRevision"`
	Snapshot   runSnapshot `json:"snapshot"`
	Mode       string      `json:"mode"`
	OldData    string      `json:"oldDataDir"` // as in the plan; mode swap exchanges the two names
	NewData    string      `json:"newDataDir"`
	OldWAL     string      `json:"oldWALDir,omitempty"`
	NewWAL     string      `json:"newWALDir,omitempty"`
	Aside      string      `json:"oldDataMovedTo,omitempty"` // where the old data has moved from OldData in mode manifest

	Downgrade   string `json:"downgrade,omitempty"`   // version of Kubernetes to which the manifests return
	ManifestsOf string `json:"manifestsOf,omitempty"` // ID of an earlier restore whose replaced manifests return
	RollbackOf  string `json:"rollbackOf,omitempty"`  // ID of an earlier restore whose old data returns

	OldClusters []topology.OldCluster `json:"oldClusters,omitempty"` // only if the nodes had the data of several clusters
}

type runSnapshot struct {
	Path   string `json:"path"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// OldDataDir returns the directory with the old data after the commit point.
func (p *RunPlan) OldDataDir() string {
	if p.Mode == string(noderun.ModeSwap) {
		return p.NewData
	}
	return cmp.Or(p.Aside, p.OldData)
}

// DataDirs returns the directory that etcd uses after a run with this outcome, and the one with the old data. old is "" after
// a rollback.
func (p *RunPlan) DataDirs(outcome string) (current, old string) {
	if outcome == string(journal.RolledBack) {
		return p.OldData, ""
	}
	part := noderun.Part{Mode: noderun.Mode(p.Mode), OldData: p.OldData, NewData: p.NewData}
	return part.DataDir(), p.OldDataDir()
}

// aside returns the directory with the old data, unless it is one of the plan.
func aside(p *noderun.Part, old string) string {
	if old == p.OldData || old == p.NewData {
		return ""
	}
	return old
}

// NewRunPlan returns the summary of a plan in a journal, or nil if this version cannot read the plan.
func NewRunPlan(text []byte) *RunPlan {
	if plan, err := noderejoin.Decode(text); err == nil {
		p := &plan.Node
		return &RunPlan{
			Kind: plan.Kind, DecisionID: plan.ID, ClusterID: plan.ClusterID, Member: p.Member, Members: []string{},
			Mode: string(p.Mode), OldData: p.OldData, NewData: p.NewData, OldWAL: p.OldWAL, NewWAL: p.NewWAL, Aside: aside(p, plan.OldDataDir()),
		}
	}

	if plan, err := noderebuild.Decode(text); err == nil {
		return &RunPlan{
			Kind: plan.Kind, DecisionID: plan.ID, ClusterID: plan.ClusterID, Member: plan.Member, Members: []string{plan.Member},
			Snapshot: runSnapshot{Path: plan.Snapshot, SHA256: plan.SHA256}, NewData: plan.DataDir,
		}
	}

	plan, err := noderestore.Decode(text)
	if err != nil { // the plan is from another version of the program
		return nil
	}

	d := &plan.Decision
	p := &plan.Node
	members := []string{}
	if cluster, err := d.Cluster(); err == nil { // Decode has already checked it
		for _, m := range cluster.Members {
			members = append(members, m.Name)
		}
	}

	return &RunPlan{
		Kind: plan.Kind, Members: members, DecisionID: d.ID, ClusterID: d.ClusterID, Member: p.Member, Revision: d.Revision,
		Snapshot: runSnapshot{d.Snapshot.Path, d.Snapshot.Size, d.Snapshot.SHA256},
		Mode:     string(p.Mode), OldData: p.OldData, NewData: p.NewData, OldWAL: p.OldWAL, NewWAL: p.NewWAL, Aside: aside(p, plan.OldDataDir()),
		Downgrade: d.Downgrade, ManifestsOf: d.ManifestsOf, RollbackOf: d.RollbackOf, OldClusters: d.OldClusters,
	}
}

// NewRun returns the state of a run. busy means that a process is working in the directory of the runs. Then it
// is working on the unfinished run.
func NewRun(s journal.Summary, busy bool) Run {
	r := Run{
		Name: s.Name, State: string(s.State.Outcome), Committed: s.State.Committed, GoingBack: s.State.GoingBack,
		Begun: notation.TimeField(s.State.Begun), Changed: notation.TimeField(s.State.Changed),
		Error: notation.ErrorField(s.Err), Reason: reason.Of(s.Err), Missing: s.State.Missing, RunPlan: NewRunPlan(s.Plan),
	}

	switch {
	case s.Err != nil:
		r.State = "damaged"
	case r.State != "":
	case r.GoingBack:
		r.State = "going back"
	default:
		r.State = StateUnfinished
	}
	r.Working = busy && !r.Finished()

	if len(s.Records) > 0 {
		r.PlanHash = s.Records[0].Plan
	}

	for _, record := range slices.Backward(s.Records) {
		if r.Step == "" {
			r.Step = record.Step
		}
		if record.Event == journal.Failed {
			r.StepError = record.Error
			break
		}
	}
	return r
}

// ErrWhich is returned if it is not clear which run to continue.
var ErrWhich = errors.New("cannot determine which operation to continue")

// FindRun returns the run with a name or decision ID, or nil. Without a name, or if several runs carry out the decision, it
// returns the unfinished run, or else the newest one. runs are sorted by time, the newest first. noderestore.Find does
// the same with journals.
func FindRun(runs []Run, name string) (found *Run) {
	for i := range runs {
		r := &runs[i]
		hasDecision := r.RunPlan != nil && r.DecisionID == name
		matches := name == "" || r.Name == name || hasDecision
		if !matches {
			continue
		}

		if !r.Finished() {
			return r
		}
		if found == nil {
			found = r
		}
	}
	return found
}

// Finished reports whether the run has ended.
func (r Run) Finished() bool {
	switch journal.Outcome(r.State) {
	case journal.Complete, journal.RolledBack, journal.Abandoned:
		return true
	}
	return false
}

// IsA reports whether the run carries out a plan of this kind.
func (r Run) IsA(kind string) bool { return r.RunPlan != nil && r.Kind == kind }

// OfOneNode reports whether only one node takes part in the run, because it is a rejoin or a part of a rebuild.
func (r Run) OfOneNode() bool { return r.IsA(noderejoin.Kind) || r.IsA(noderebuild.Kind) }

// Line describes the run in a line of text.
func (r Run) Line() string {
	text := r.Name + "  " + r.State
	if r.Begun != nil {
		text += ", started " + r.Begun.Format("2006-01-02 15:04:05")
	}
	if r.Committed && r.State == StateUnfinished {
		text += ", committed"
	}

	switch {
	case r.Error != "":
		text += ": " + r.Error
	case r.Step != "" && !r.Finished():
		text += ", at step " + r.Step
	}
	return text
}

// UnfinishedRuns returns the part of the runs that decides the advice for the user.
func UnfinishedRuns(runs []Run) (all []topology.Run) {
	for _, r := range runs {
		run := topology.Run{Name: r.Name, State: r.State, Committed: r.Committed, Busy: r.Working, Step: r.Step, Error: r.Error}
		if r.RunPlan != nil {
			run.Decision = r.DecisionID
			run.Rejoin = r.IsA(noderejoin.Kind)
		}
		if r.RunPlan != nil && r.IsA(noderestore.Kind) {
			run.Members = r.Members
		}
		all = append(all, run)
	}
	return all
}
