package journal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// Outcome is the result of a finished run.
type Outcome string

// The outcomes.
const (
	Complete   Outcome = "complete"
	RolledBack Outcome = "rolled back"
	Abandoned  Outcome = "abandoned" // committed but not completed, and replaced by another run
)

// State is the state of a run, computed from its journal.
type State struct {
	Begun     time.Time
	Changed   time.Time
	Steps     []Step  // in the order in which they were first begun
	Committed bool    // the run can no longer be rolled back
	GoingBack bool    // a rollback has begun, so the run can no longer be completed
	Outcome   Outcome // "" while the run is not finished
	Kept      []File
	Missing   []string // members that the run continued without
}

// Step is the state of a step.
type Step struct {
	Name  string
	Event Event  // the latest: Intent, Done, Failed, Undoing or Undone
	Error string // set if Event is Failed
}

// Step returns the step with this name. It returns false if the step was never begun.
func (s *State) Step(name string) (Step, bool) {
	i := slices.IndexFunc(s.Steps, func(st Step) bool { return st.Name == name })
	if i < 0 {
		return Step{}, false
	}
	return s.Steps[i], true
}

// InFlight returns the step that is being done or undone.
func (s *State) InFlight() (Step, bool) {
	for _, st := range s.Steps {
		if st.Event == Intent || st.Event == Undoing {
			return st, true
		}
	}
	return Step{}, false
}

// ToUndo returns the steps that may have changed something, in reverse order.
func (s *State) ToUndo() []Step {
	var steps []Step
	for _, st := range slices.Backward(s.Steps) {
		if st.Event != Undone {
			steps = append(steps, st)
		}
	}
	return steps
}

func (s *State) allDone() bool {
	return !slices.ContainsFunc(s.Steps, func(st Step) bool { return st.Event != Done })
}

// apply updates the state with the next record. It returns ErrOrder if the record cannot follow the earlier
// ones.
func (s *State) apply(r Record) error {
	if err := s.check(r); err != nil {
		return fmt.Errorf("%w: %s %s: %w", ErrOrder, r.Event, r.Step, err)
	}

	s.Changed = r.Time
	switch r.Event {
	case Created:
		s.Begun = r.Time
	case Intent, Done, Failed, Undoing, Undone:
		s.GoingBack = s.GoingBack || r.Event == Undoing
		s.set(Step{r.Step, r.Event, r.Error})
	case Kept:
		s.Kept = append(s.Kept, *r.File)
	case Missing:
		if !slices.Contains(s.Missing, r.Member) {
			s.Missing = append(slices.Clone(s.Missing), r.Member)
		}
	case Committed:
		s.Committed = true
	case Finished:
		s.Outcome = r.Outcome
	}
	return nil
}

func (s *State) set(step Step) {
	for i := range s.Steps {
		if s.Steps[i].Name == step.Name {
			s.Steps[i] = step
			return
		}
	}
	s.Steps = append(s.Steps, step)
}

// check returns an error if the record is invalid, or cannot follow the earlier ones.
func (s *State) check(r Record) error {
	isFirst := s.Begun.IsZero()
	if (r.Event == Created) != isFirst {
		return fmt.Errorf("the first event must be \"created\", and no other")
	}
	if s.Outcome != "" {
		return fmt.Errorf("the run is finished")
	}

	switch r.Event {
	case Created:
	case Intent, Done, Failed, Undoing, Undone:
		return s.checkStep(r)
	case Committed:
		if s.GoingBack {
			return fmt.Errorf("the run is rolling back")
		}
	case Missing:
		if r.Member == "" {
			return fmt.Errorf("there is no member")
		}
	case Kept:
		if r.File == nil {
			return fmt.Errorf("there is no file")
		}
	case Finished:
		return s.checkOutcome(r.Outcome)
	default:
		return fmt.Errorf("unknown event")
	}
	return nil
}

// checkStep checks a record that begins or ends a step, or the rollback of a step.
func (s *State) checkStep(r Record) error {
	current, inFlight := s.InFlight()
	otherInFlight := inFlight && current.Name != r.Step
	step, begun := s.Step(r.Step)
	undoFailed := r.Event == Failed && s.GoingBack

	switch {
	case r.Event == Intent:
		if s.GoingBack {
			return fmt.Errorf("the run is rolling back")
		}
		if otherInFlight {
			return fmt.Errorf("step %s is not finished", current.Name)
		}
	case r.Event == Undoing:
		if s.Committed {
			return fmt.Errorf("the run is committed")
		}
		if !begun {
			return fmt.Errorf("the step was never begun")
		}
		if otherInFlight && current.Event == Undoing {
			return fmt.Errorf("step %s is being undone", current.Name)
		}
	case r.Event == Undone || undoFailed:
		if step.Event != Undoing {
			return fmt.Errorf("the step is not being undone")
		}
	default: // the step is done, or has failed
		if step.Event != Intent {
			return fmt.Errorf("the step was not begun")
		}
	}

	if r.Step == "" {
		return fmt.Errorf("there is no step")
	}
	return nil
}

// checkOutcome checks that the run can finish with this outcome.
func (s *State) checkOutcome(outcome Outcome) error {
	switch outcome {
	case Complete:
		if !s.allDone() {
			return fmt.Errorf("there is something left to do")
		}
	case RolledBack:
		if len(s.ToUndo()) > 0 {
			return fmt.Errorf("there is something left to undo")
		}
	case Abandoned:
		if !s.Committed {
			return fmt.Errorf("it can be rolled back")
		}
	default:
		return fmt.Errorf("unknown outcome %q", outcome)
	}
	return nil
}

// Event is the kind of a journal line.
type Event string

// The events.
const (
	Created   Event = "created"   // the run was created; the record contains the digest of its plan
	Intent    Event = "intent"    // a step begins, possibly again
	Done      Event = "done"      // a step is done
	Failed    Event = "failed"    // a step failed, and may be done in part
	Undoing   Event = "undoing"   // the rollback of a step begins
	Undone    Event = "undone"    // a step has been rolled back
	Kept      Event = "kept"      // a file was copied into the run
	Missing   Event = "missing"   // the run continues without a member
	Committed Event = "committed" // the run can no longer be rolled back
	Finished  Event = "finished"  // the run has ended; the record contains its outcome
)

// Record is a line of the journal.
type Record struct {
	Seq     int         `json:"seq"` // from 1, without gaps
	Time    time.Time   `json:"time"`
	Event   Event       `json:"event"`
	Plan    string      `json:"planSHA256,omitempty"` // set if Event is Created
	Step    string      `json:"step,omitempty"`
	Error   string      `json:"error,omitempty"`
	Reason  reason.Code `json:"reason,omitempty"`  // of Error; absent in journals of older versions
	Outcome Outcome     `json:"outcome,omitempty"` // set if Event is Finished
	File    *File       `json:"file,omitempty"`    // set if Event is Kept
	Member  string      `json:"member,omitempty"`  // set if Event is Missing
}

// parse reads a journal. good is the length of its valid lines in bytes. An incomplete write may follow
// them. It can be ignored, because no work began before its line was synced.
func parse(text []byte) (records []Record, good int, err error) {
	rest := text
	for {
		line, after, complete := bytes.Cut(rest, []byte("\n"))
		if !complete {
			return records, good, nil
		}

		r, err := parseLine(line)
		if err != nil {
			if hasValidLine(after) {
				return nil, 0, fmt.Errorf("%w: line %d of its journal: %w", ErrCorrupt, len(records)+1, err)
			}
			return records, good, nil
		}
		if r.Seq != len(records)+1 {
			return nil, 0, fmt.Errorf("%w: line %d of its journal has the number %d", ErrCorrupt, len(records)+1, r.Seq)
		}

		records = append(records, r)
		rest = after
		good = len(text) - len(after)
	}
}

func parseLine(line []byte) (r Record, err error) {
	if err := json.Unmarshal(line, &r); err != nil {
		return Record{}, err
	}
	if r.Event == "" {
		return Record{}, fmt.Errorf("no event")
	}
	return r, nil
}

// hasValidLine reports whether text contains a complete and valid line. If it does, the text before it was
// synced to disk, and is not an incomplete write.
func hasValidLine(text []byte) bool {
	for line := range bytes.Lines(text) {
		if _, err := parseLine(line); err == nil && bytes.HasSuffix(line, []byte("\n")) {
			return true
		}
	}
	return false
}
