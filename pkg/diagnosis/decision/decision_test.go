package decision

import (
	"slices"
	"testing"
)

func TestGoalOfJoinedAdvice(t *testing.T) {
	t.Parallel()
	advise := func(goal Goal, kind Kind) Advice { return Advice{Goal: goal, Actions: []Action{{Kind: kind}}} }
	rejoin := advise(ToRejoin, Rejoin)
	wait := advise(ToWait, Watch)
	showLog := advise(ByHand, ShowLog)

	for name, tc := range map[string]struct {
		parts []Advice
		want  Goal
	}{
		"the first action decides":         {[]Advice{rejoin, showLog}, ToRejoin},
		"the user has to act first":        {[]Advice{showLog, rejoin}, ByHand},
		"a part without actions has none":  {[]Advice{{Goal: ToRestore}, rejoin}, ToRejoin},
		"waiting does not hide other work": {[]Advice{wait, rejoin}, ByHand},
		"all parts wait":                   {[]Advice{wait, wait}, ToWait},
	} {
		var a Advice
		a.Append(tc.parts...)
		if a.Goal != tc.want {
			t.Errorf("%s: the goal is %d, and not %d", name, a.Goal, tc.want)
		}
	}
}

func TestAppendNewKeepsItsArgument(t *testing.T) {
	t.Parallel()
	var a, next Advice
	a.On(Rejoin, "cp1")
	next.On(Rejoin, "cp1", "cp2")

	a.AppendNew(next)
	want := []Action{{Kind: Rejoin, Node: "cp1"}, {Kind: Rejoin, Node: "cp2"}}
	if !slices.Equal(a.Actions, want) || !slices.Equal(next.Actions, want) {
		t.Errorf("got %v from %v", a.Actions, next.Actions)
	}
}
