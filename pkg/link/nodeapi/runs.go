package nodeapi

import (
	"context"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// RunList contains the runs of a node, the newest first.
type RunList struct {
	Path  string `json:"path"`
	Items []Run  `json:"items"`
}

// Runs returns the runs of the node.
func (c Client) Runs(ctx context.Context) (RunList, error) {
	return ask[RunList](ctx, c, request{name: "runs", timeout: Timeout})
}

// JournalRequest has the name or the decision ID of a run.
type JournalRequest struct{ Run string }

// Journal returns the journal of the run with a name or a decision ID.
func (c Client) Journal(ctx context.Context, run string) (Journal, error) {
	return ask[Journal](ctx, c, request{name: "journal", input: JournalRequest{run}, timeout: Timeout})
}

// Journal is a run with all its steps and events.
type Journal struct {
	Run
	Steps  []step     `json:"steps"`  // in the order in which they started
	Events []Event    `json:"events"` // all events of the run
	Kept   []keptFile `json:"kept"`   // copies of the original files

	Decision *noderestore.Decision `json:"decision,omitempty"` // of a restore
	Notes    []string              `json:"notes,omitempty"`    // of its plan
}

// NewJournal returns the complete journal of a run.
func NewJournal(r journal.Summary, busy bool) Journal {
	j := Journal{Run: NewRun(r, busy), Steps: []step{}, Events: []Event{}, Kept: []keptFile{}}
	if plan, err := noderestore.Decode(r.Plan); err == nil {
		j.Decision = &plan.Decision
		j.Notes = plan.Notes
	}

	at := map[string]int{}
	for _, rec := range r.Records {
		j.Events = append(j.Events, Event{rec.Time.UTC(), string(rec.Event), rec.Step, rec.Error})
		if rec.Step == "" {
			continue
		}

		i, known := at[rec.Step]
		if !known {
			i = len(j.Steps)
			at[rec.Step] = i
			j.Steps = append(j.Steps, step{Name: rec.Step})
		}
		j.Steps[i].apply(rec)
	}

	for _, f := range r.State.Kept {
		j.Kept = append(j.Kept, keptFile{f.Path, f.SHA256})
	}
	return j
}

// step is the state of a step.
type step struct {
	Name  string     `json:"name"`
	Event string     `json:"event"` // intent, done, failed, undoing, undone
	Begun *time.Time `json:"begun,omitempty"`
	Ended *time.Time `json:"ended,omitempty"`
	Error string     `json:"error,omitempty"`
}

// Event is one event of a run.
type Event struct {
	Time  time.Time `json:"time"`
	Event string    `json:"event"`
	Step  string    `json:"step,omitempty"`
	Error string    `json:"error,omitempty"`
}

type keptFile struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
}

// apply updates the state of a step with its next event. If a step was repeated, only its last attempt is shown.
func (s *step) apply(r journal.Record) {
	s.Event = string(r.Event)
	s.Error = r.Error
	t := r.Time.UTC()
	switch r.Event {
	case journal.Intent, journal.Undoing:
		s.Begun = &t
		s.Ended = nil
	default:
		s.Ended = &t
	}
}
