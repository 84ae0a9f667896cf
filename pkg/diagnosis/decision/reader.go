package decision

import (
	"fmt"
	"slices"
)

// Reader describes the user for whom the steps of a decision are printed. The zero value is a user of status.
type Reader struct {
	ByHand       bool   // the user prefers the single commands to a procedure of recover
	AfterRecover bool   // recover has run, and has done what it could
	Tried        []Step // by that recover, or refused by the nodes
}

// List returns what this user has to do, in its order. No step has others below it, and Recover takes the place of the fixes.
func (r Reader) List(steps []Step) []Step {
	l := lister{Reader: r}
	l.addAll(steps)

	lacksEnd := len(l.list) == 0 || l.endsWithRefusal
	if len(steps) > 0 && lacksEnd {
		l.add("", Status{})
	}
	return slices.CompactFunc(l.list, Step.Same)
}

// lister turns a tree into a list.
type lister struct {
	Reader
	list            []Step
	stuck           []string // nodes on which recover takes no further fix
	endsWithRefusal bool
}

func (l *lister) add(node string, action Action) {
	l.list = append(l.list, Step{On: node, Do: action})
	l.endsWithRefusal = false
}

func (l *lister) addAll(steps []Step) {
	for _, s := range steps {
		switch {
		case Is[RemoveMember](s) && (s.Refusal == nil || s.Refusal.Because == ""): // its command has the assertion that it needs
			l.add(s.On, s.Do)
		case s.Refusal != nil:
			l.addRefused(s)
		case s.IsFix() && slices.ContainsFunc(l.list, Is[Save]): // each later recover would wait for that step, too
			s.Refusal = &Refusal{Because: "it cannot know when you have saved the data", Instead: "do that yourself"}
			l.addRefused(s)
		case s.IsFix():
			l.addFix(s)
		default:
			l.addOther(s)
		}
	}
}

func (l *lister) addRefused(s Step) {
	if why := s.Refusal; why.Because != "" && !slices.Contains(l.stuck, s.On) {
		l.add(s.On, Task{Text: fmt.Sprintf("recover does not %s, because %s; %s", s.text(), why.Because, why.Instead)})
		l.endsWithRefusal = true
	}
	l.stuck = append(l.stuck, s.On)
	l.addAll(s.Otherwise)
}

func (l *lister) addFix(s Step) {
	if !s.IsIn(l.Tried) && !slices.Contains(l.stuck, s.On) {
		l.add("", Recover{})
		return
	}
	l.stuck = append(l.stuck, s.On)
	l.addAll(s.Otherwise)
}

func (l *lister) addOther(s Step) {
	switch a := s.Do.(type) {
	case OnlyIf:
		l.addCondition(a.Condition)
		l.addAll(a.Steps)
	case Urgent:
		l.add(s.On, Shell(a))
	case ShowLog:
		l.add(s.On, Shell(a))
	case Manual:
		l.addManual(s.On, a)
	case Rejoin:
		l.addRejoin(s.On, a)
	case Compact:
		l.addProcedure(s, true)
	case Restore:
		l.addProcedure(s, len(a.Unlock)+len(a.Protect) > 0 && !a.Deleted)
	case RestoreWithout:
		l.addRestoreWithout(s, a)
	default:
		l.add(s.On, a)
	}
}

func (l *lister) addCondition(condition string) {
	if condition != "" {
		l.add("", Task{Text: condition})
	}
}

func (l *lister) addManual(node string, m Manual) {
	if m.Show != "" {
		l.add(node, Shell{Command: m.Show})
	}
	if m.Fix != "" {
		l.add(node, Task{Text: m.Fix + ", then"})
	}
	for _, command := range m.Then {
		l.add(node, Shell{Command: command})
	}
}

func (l *lister) addRejoin(node string, a Rejoin) {
	if a.StartsKubelet {
		l.add("", Recover{})
		return
	}
	l.add(node, a)
}

// addProcedure adds recover if it saves the user a shell, and otherwise the single commands.
func (l *lister) addProcedure(s Step, needsShell bool) {
	if needsShell && !l.ByHand && !l.AfterRecover {
		l.add("", Recover{})
		return
	}
	l.addAll(s.Otherwise)
}

func (l *lister) addRestoreWithout(s Step, a RestoreWithout) {
	switch {
	case l.ByHand, !l.AfterRecover && !a.Unlocks:
		l.addAll(s.Otherwise)
	case l.AfterRecover:
		l.addCondition(a.OnlyIf)
		l.add("", Recover{Exclude: a.Exclude, Destroyed: a.Destroyed})
	default: // recover asks for these nodes
		l.addCondition(a.OnlyIf)
		l.add("", Recover{})
	}
}
