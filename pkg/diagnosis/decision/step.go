package decision

import (
	"reflect"
	"slices"
	"strings"
)

// Step is an action in the tree of a decision.
type Step struct {
	On string // the node; "" if the action is not for one node
	Do Action

	Otherwise  []Step   // for a person, if recover does not take this step, or if it has not helped
	Afterwards string   // what remains for the user when recover has taken it; may be ""
	Refusal    *Refusal // set once, by the guards; nil if they permit the step
}

// Refusal is the reason why a step must not be taken.
type Refusal struct {
	Because string // a clause; "" if the verdict has the reason
	Instead string // what only a person can do, in the imperative
}

// Is reports whether the action of a step has the type A.
func Is[A Action](s Step) bool {
	_, is := s.Do.(A)
	return is
}

// Find returns the first action of the type A in a tree.
func Find[A Action](steps []Step) (action A, found bool) {
	for _, s := range All(steps) {
		if action, found = s.Do.(A); found {
			break
		}
	}
	return action, found
}

// All returns all steps of a tree. Each precedes the steps below it.
func All(steps []Step) (all []Step) {
	for _, s := range steps {
		all = append(all, s)
		if choice, is := s.Do.(OnlyIf); is {
			all = append(all, All(choice.Steps)...)
		}
		all = append(all, All(s.Otherwise)...)
	}
	return all
}

// Map returns a copy of a tree, in which change has replaced each step after the steps below it.
func Map(steps []Step, change func(Step) Step) (changed []Step) {
	for _, s := range steps {
		if choice, is := s.Do.(OnlyIf); is {
			choice.Steps = Map(choice.Steps, change)
			s.Do = choice
		}
		s.Otherwise = Map(s.Otherwise, change)
		changed = append(changed, change(s))
	}
	return changed
}

// IsFix reports whether a node carries out the step for recover.
func (s Step) IsFix() bool {
	by := s.Do.Traits().By
	return by == OwnNode || by == OtherMember
}

// IsManual reports whether only a person can take the step.
func (s Step) IsManual() bool { return s.Do.Traits().By == Person }

// Same reports whether two steps have the same action for the same node.
func (s Step) Same(other Step) bool { return s.On == other.On && reflect.DeepEqual(s.Do, other.Do) }

// IsIn reports whether a list has the same action for the same node.
func (s Step) IsIn(steps []Step) bool { return slices.ContainsFunc(steps, s.Same) }

// Holds returns the later steps that have to wait while this one is not done.
func (s Step) Holds() Scope {
	scope := s.Do.Traits().Holds
	if scope == SameNode && s.On == "" {
		return AllSteps
	}
	return scope
}

// text returns the step in the imperative.
func (s Step) text() string {
	traits := s.Do.Traits()
	text := strings.TrimSpace(traits.Name + " " + traits.Arg)
	if s.On == "" {
		return text
	}
	return text + " on " + s.On
}

func (s Step) hasAny(properties []func(Step) bool) bool {
	return slices.ContainsFunc(properties, func(has func(Step) bool) bool { return has(s) })
}
