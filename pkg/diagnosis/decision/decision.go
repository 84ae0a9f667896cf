// Package decision is the result of the diagnosis: a state, its reasons, and a tree of steps.
//
// Each [Step] has a typed [Action]. The [Traits] of that type say who carries it out, and what has to wait for it. recover takes
// the steps that need no person, and a [Reader] turns the same tree into the list that status prints.
package decision

import (
	"fmt"
	"slices"
	"strings"
)

// Decision is the state of a control plane, with the advice for it.
type Decision struct {
	State string
	Advice
}

// Advice contains steps and their reasons. The zero value advises nothing.
type Advice struct {
	Steps   []Step   // in the order in which they have to happen
	Reasons []string // sentences, or clauses that the caller joins to one

	ComparesMembers bool // the advice rests on the choice of the member with the best data
	NeedsSource     bool // it includes a restore, for which an archive or another directory may have better data
	Divergent       bool // members have different data
	OnlyChecked     bool // only the command check finds that difference, because status does not compare data of this size
	OnlyUnproven    bool // the members have no known problem, but no API server has answered
}

// In returns the decision for a control plane in a state.
func (a Advice) In(state string) *Decision { return &Decision{state, a} }

// Say adds reasons. It ignores empty ones.
func (a *Advice) Say(reasons ...string) {
	for _, text := range reasons {
		if text = strings.TrimSpace(text); text != "" {
			a.Reasons = append(a.Reasons, text)
		}
	}
}

// Sayf adds a formatted reason.
func (a *Advice) Sayf(format string, args ...any) { a.Say(fmt.Sprintf(format, args...)) }

// Add adds steps.
func (a *Advice) Add(steps ...Step) { a.Steps = append(a.Steps, steps...) }

// On adds an action for each of some nodes.
func (a *Advice) On(action Action, nodes ...string) {
	for _, node := range nodes {
		a.Add(Step{On: node, Do: action})
	}
}

// Then adds an action that is not for one node.
func (a *Advice) Then(action Action) { a.Add(Step{Do: action}) }

// OnlyIf adds steps for a case that only the user can confirm, and their reasons.
func (a *Advice) OnlyIf(condition string, then Advice) {
	if len(then.Steps) > 0 && condition != "" {
		then.Steps = []Step{{Do: OnlyIf{Condition: condition, Steps: then.Steps}}}
	}
	a.Append(then)
}

// Append adds other advice.
func (a *Advice) Append(parts ...Advice) {
	for _, next := range parts {
		a.Add(next.Steps...)
		a.Reasons = append(a.Reasons, next.Reasons...)

		a.ComparesMembers = a.ComparesMembers || next.ComparesMembers
		a.NeedsSource = a.NeedsSource || next.NeedsSource
		a.Divergent = a.Divergent || next.Divergent
		a.OnlyChecked = a.OnlyChecked || next.OnlyChecked
	}
}

// AppendNew is like Append, but omits the steps that a has already. Several nodes may need the same step.
func (a *Advice) AppendNew(next Advice) {
	next.Steps = slices.DeleteFunc(slices.Clone(next.Steps), func(s Step) bool { return s.IsIn(a.Steps) })
	a.Append(next)
}

// Waits reports whether the control plane needs nothing but time.
func (a Advice) Waits() bool { return len(a.Steps) > 0 && a.Only(Is[Wait]) }

// Only reports whether each step at the top of the tree has one of some properties.
func (a Advice) Only(properties ...func(Step) bool) bool {
	return !slices.ContainsFunc(a.Steps, func(s Step) bool { return !s.hasAny(properties) })
}

// Has reports whether any step of the tree has one of some properties.
func (a Advice) Has(properties ...func(Step) bool) bool {
	return slices.ContainsFunc(All(a.Steps), func(s Step) bool { return s.hasAny(properties) })
}

// HasOn is like Has for the steps of one node.
func (a Advice) HasOn(node string, properties ...func(Step) bool) bool {
	return a.Has(func(s Step) bool { return s.On == node && s.hasAny(properties) })
}

// Procedure returns the procedure with which the advice begins. It returns nil if another step comes first, or if the procedure
// has to wait for the user.
func (a Advice) Procedure() Action {
	if len(a.Steps) == 0 {
		return nil
	}

	first := a.Steps[0]
	if first.Refusal != nil || first.Do.Traits().By != Workstation {
		return nil
	}
	return first.Do
}
