package nodeapi

import (
	"errors"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
)

// RunStatus is the last known state of a node.
type RunStatus struct {
	Node      string      `json:"node"`
	Run       string      `json:"run,omitempty"` // name of the run on the node
	Phase     string      `json:"phase"`         // "upload" before there is a run
	Step      string      `json:"step"`
	Event     string      `json:"event"` // last event of the step in the journal: intent, done, failed, undoing, undone, ...
	Since     time.Time   `json:"since"` // time of the event, by the node's clock
	Committed bool        `json:"committed"`
	GoingBack bool        `json:"goingBack"`         // the run is being rolled back
	Held      bool        `json:"held"`              // staged, and waiting for the signal to continue
	Gone      bool        `json:"gone"`              // the node has received the signal to continue, or does not need it
	Outcome   string      `json:"outcome,omitempty"` // set when the run has ended
	Still     bool        `json:"still"`             // the run has not ended, but no process is working on it
	Error     string      `json:"error,omitempty"`   // why a step failed
	Reason    reason.Code `json:"reason,omitempty"`  // of Error
	Absent    string      `json:"absent,omitempty"`  // why the node has no run, and will not have one
	Lost      string      `json:"lost,omitempty"`    // why the node cannot be reached
	LostSince time.Time   `json:"lostSince,omitzero"`
	Refused   bool        `json:"refused,omitempty"` // the node cannot be reached because the API server rejects the helper pod
	Remedy    string      `json:"remedy,omitempty"`  // what the user can do if Refused is set

	Stopped time.Time `json:"stopped,omitzero"` // when the node's control plane was stopped
	Ready   time.Time `json:"ready,omitzero"`   // when the node's API server was ready again

	seen int // number of journal records applied
}

// Done reports whether nothing more will happen on the node.
func (s *RunStatus) Done() bool { return s.Outcome != "" || s.Absent != "" }

// RunEvent is news about a node. Only one of the fields after Node is set.
type RunEvent struct {
	Node   string
	Record *journal.Record // a record of the node's journal
	End    *Run            // state of the run after the last record
	Absent string          // why the node has no run, and will not have one
	Lost   error           // why the connection is lost
}

// Apply updates the status of the node. It ignores records that the status already contains.
func (e RunEvent) Apply(s *RunStatus) {
	if e.Lost == nil {
		s.Lost = ""
		s.LostSince = time.Time{}
		s.Refused = false
		s.Remedy = ""
	}

	switch {
	case e.Record != nil:
		s.take(*e.Record)
	case e.End != nil:
		s.end(e.End)
	case e.Absent != "":
		s.Absent = e.Absent
	case e.Lost != nil:
		s.lose(e.Lost)
	}
}

// take applies the next record of the journal.
func (s *RunStatus) take(r journal.Record) {
	if r.Seq <= s.seen {
		return
	}

	s.seen = r.Seq
	s.Still = false
	if r.Step != "" {
		s.Phase, s.Step, _ = strings.Cut(r.Step, "/")
		s.Event = string(r.Event)
		s.Since = r.Time
	}

	switch r.Event {
	case journal.Intent:
		s.Held = r.Step == noderestore.StepGo
		s.Gone = s.Gone || !strings.HasPrefix(r.Step, "stage/")
		s.Error = ""
		s.Reason = ""
	case journal.Done:
		s.Held = false
		s.Gone = s.Gone || r.Step == noderestore.StepGo
	case journal.Failed:
		s.Held = false
		s.Error = r.Error
		s.Reason = r.Reason
	case journal.Undoing:
		s.Held = false
		s.GoingBack = true
	case journal.Committed:
		s.Committed = true
	case journal.Finished:
		s.Outcome = string(r.Outcome)
	}

	down := noderestore.Downtime{Stopped: s.Stopped, Ready: s.Ready}
	down.Take(r.Step, r.Event, r.Time)
	s.Stopped = down.Stopped
	s.Ready = down.Ready
}

// end applies the state of the run after its last record.
func (s *RunStatus) end(r *Run) {
	s.Run = r.Name
	s.Committed = r.Committed
	s.GoingBack = r.GoingBack
	if r.Error != "" {
		s.Error = r.Error
		s.Reason = r.Reason
	}
	if r.Finished() {
		s.Outcome = r.State
		return
	}
	s.Still = !r.Working
}

// lose applies a lost connection.
func (s *RunStatus) lose(why error) {
	refused := errors.Is(why, transport.ErrRefused)
	if s.Lost == "" || s.Refused != refused {
		s.LostSince = time.Now()
	}
	s.Lost = why.Error()
	s.Refused = refused
	var hinted interface{ Hint() string }
	if refused && errors.As(why, &hinted) {
		s.Remedy = hinted.Hint()
	}
}
