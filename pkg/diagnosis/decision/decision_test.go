package decision

import "testing"

func TestProcedure(t *testing.T) {
	t.Parallel()
	rejoin := Step{On: "cp1", Do: Rejoin{}}
	for name, tc := range map[string]struct {
		steps []Step
		want  Action
	}{
		"no step":           {},
		"it comes first":    {[]Step{rejoin, {Do: Status{}}}, Rejoin{}},
		"after a person":    {[]Step{{Do: Task{Text: "mount the disk"}}, rejoin}, nil},
		"below a condition": {[]Step{{Do: OnlyIf{Condition: "only if", Steps: []Step{rejoin}}}}, nil},
		"it is refused":     {[]Step{{On: "cp1", Do: Rejoin{}, Refusal: &Refusal{}}}, nil},
	} {
		if got := (Advice{Steps: tc.steps}).Procedure(); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

// A new action that declares nothing is left to a person, and all later steps wait for it.
func TestZeroTraitsAreSafe(t *testing.T) {
	t.Parallel()
	if traits := (Traits{}); traits.By != Person || traits.Holds != AllSteps {
		t.Errorf("%+v", traits)
	}
}

func TestHasSearchesTheTree(t *testing.T) {
	t.Parallel()
	var a Advice
	a.OnlyIf("only if", Advice{Steps: []Step{{On: "cp1", Do: StartKubelet{}, Otherwise: []Step{{On: "cp1", Do: GiveUp{}}}}}})
	if !a.HasOn("cp1", Is[GiveUp]) || a.HasOn("cp2", Is[GiveUp]) || !a.Only(Is[OnlyIf]) {
		t.Errorf("%+v", a)
	}
}
