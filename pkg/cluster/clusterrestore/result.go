package clusterrestore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
)

// Result is the result of a restore.
type Result struct {
	Run     string              `json:"run"`
	Nodes   []nodeapi.RunStatus `json:"nodes"`
	Stopped time.Time           `json:"stopped,omitzero"` // when the first control plane was stopped
	Ready   time.Time           `json:"ready,omitzero"`   // when the first API server was ready again

	Downgrade string `json:"downgrade,omitempty"` // version of Kubernetes to which the run takes the control plane back
}

func (d *driver) result() *Result {
	r := &Result{Run: d.run, Nodes: []nodeapi.RunStatus{}, Downgrade: d.downgrade}
	for _, name := range d.names {
		s := d.Status[name]
		r.Nodes = append(r.Nodes, *s)
		if !s.Stopped.IsZero() && (r.Stopped.IsZero() || s.Stopped.Before(r.Stopped)) {
			r.Stopped = s.Stopped
		}
		if s.Ready.After(s.Stopped) && (r.Ready.IsZero() || s.Ready.Before(r.Ready)) {
			r.Ready = s.Ready
		}
	}
	return r
}

// judge returns the result, and an error unless all nodes have completed the restore.
func (d *driver) judge(cause error) (*Result, error) {
	r := d.result()
	ended := map[string]int{}
	for _, s := range r.Nodes {
		ended[s.Outcome]++
	}

	why := d.why(cause)
	switch len(r.Nodes) {
	case ended[string(journal.Complete)]:
		return r, nil
	case ended[string(journal.RolledBack)]:
		if r.Stopped.IsZero() {
			return r, hint.New(fmt.Errorf("%w: %w", ErrNothingStopped, why), "%s", d.retry(why))
		}
		return r, d.rolledBack(why)
	}
	return r, hint.New(fmt.Errorf("%w: run %s: %s: %w", workflow.ErrStuck, d.run, r.words(), why), "%s", d.nextStep(r))
}

// rolledBack returns the error for a run that has stopped control planes, and has started them again.
func (d *driver) rolledBack(why error) error {
	return hint.New(fmt.Errorf("%w on all nodes: %w", workflow.ErrRolledBack, why), "the old control plane is restored: %s", d.retry(why))
}

// retry returns the advice after a run was undone. The command of the user only helps if it has begun the run.
func (d *driver) retry(cause error) hint.Advice {
	if resumed := len(d.checks) == 0; resumed || !reason.Has(cause, reason.NoConnection) {
		return hint.Advise("fix the cause and run it again")
	}
	return hint.Advise("when the connection works, %s", hint.Again())
}

// why returns the first cause of a failure. It ignores errors of nodes that only stopped because another
// node has failed.
func (d *driver) why(cause error) error {
	if cause != nil {
		return cause
	}

	last := errors.New("the nodes report no reason")
	for _, name := range d.names {
		s := d.Status[name]
		if s.Error == "" {
			if s.Refused {
				last = errors.New(s.Lost)
			}
			continue
		}

		last = fmt.Errorf("%s: %s", name, s.Error)
		if !reason.Stored(s.Reason, s.Error).Is(reason.AbortedByPeer, reason.AbortedOnRequest) {
			return last
		}
	}
	return last
}

// words describes the state of each node.
func (r *Result) words() string {
	var words []string
	for _, s := range r.Nodes {
		word := cmp.Or(s.Outcome, "unfinished at "+s.Phase+"/"+s.Step)
		switch {
		case s.Outcome != "" || s.Lost == "":
		case s.Refused:
			word = "unreachable since " + s.Phase + "/" + s.Step
		default:
			word += ", and not responding"
		}
		words = append(words, s.Node+" is "+word)
	}
	return strings.Join(words, ", ")
}

// nextStep returns the hint for a restore after which the nodes are in different states.
func (d *driver) nextStep(r *Result) string {
	committed := slices.ContainsFunc(r.Nodes, func(s nodeapi.RunStatus) bool { return s.Committed || s.Outcome == string(journal.Complete) })
	var steps, remedies []string
	unfinished := false
	for _, s := range r.Nodes {
		switch {
		case committed && s.Outcome == string(journal.RolledBack):
			steps = append(steps, fmt.Sprintf("%s has rolled back, and must not serve its old data: %s", s.Node, d.spell(hint.Plugin("rejoin", s.Node))))
		case s.Outcome == "":
			unfinished = true
		}
		if s.Remedy != "" && !slices.Contains(remedies, s.Remedy) {
			remedies = append(remedies, s.Remedy)
		}
	}

	if unfinished {
		// An API server that rejects the helper pod serves, so the restore may have committed.
		steps = append(d.resumeSteps(!committed && len(remedies) == 0), steps...)
	}
	return strings.Join(append(remedies, steps...), "; ")
}

// refusal is the error of one or more nodes that refuse a plan.
type refusal struct{ failed map[string]error }

func newRefusal(failed map[string]error) error {
	if len(failed) == 0 {
		return nil
	}
	if errs := inOrder(failed); !slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, transport.ErrConnection) }) {
		return hint.New(&refusal{failed}, "%s", hint.AdviceOf(errs[0]).Or(hint.Advise("check the connection, and %s", hint.Again())))
	}
	return &refusal{failed}
}

// Error returns a text with a paragraph for each node.
func (r *refusal) Error() string {
	var b strings.Builder
	b.WriteString("nothing was changed:")
	for _, err := range inOrder(r.failed) {
		fmt.Fprintf(&b, "\n%v", err)
		if exit := (*transport.ExitError)(nil); !errors.As(err, &exit) || strings.Contains(exit.Message, "\n") {
			continue // the message has its own hints
		}
		if h := hint.Of(err); h != "" {
			fmt.Fprintf(&b, "\n  hint: %s", h)
		}
	}
	return b.String()
}

// Hint returns the hint of the nodes, if it is the same for all.
func (r *refusal) Hint() string {
	hints := map[string]bool{}
	last := ""
	for _, err := range r.failed {
		last = hint.Of(err)
		hints[last] = true
	}
	if len(hints) == 1 && last != "" {
		return last
	}
	return "fix these errors and run it again"
}

// Unwrap returns the errors of all nodes.
func (r *refusal) Unwrap() []error {
	errs := inOrder(r.failed)
	for _, err := range errs {
		if nodeapi.IsRefused(err) {
			return append(errs, preflight.ErrPreflight)
		}
	}
	return errs
}
