package topologytest

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// CheckNames checks that advice contains a text, and neither replaces the data nor starts the kubelet.
func CheckNames(t testing.TB, a topology.Advice, want string) {
	t.Helper()
	useless := func(s decision.Step) bool {
		return decision.Is[decision.Save](s) || decision.Is[decision.RestoreHere](s) || decision.Is[decision.StartKubelet](s)
	}
	if !strings.Contains(a.Message, want) || slices.ContainsFunc(decision.All(a.Steps), useless) {
		t.Errorf("want %q: %+v", want, a)
	}
}

// shown hides a fix from a Reader, which would print recover in its place.
type shown struct{ fix decision.Step }

func (shown) Traits() decision.Traits { return decision.Traits{} }

// List returns the steps for a user who prefers single commands, with the fixes that recover would take between them.
func List(steps []decision.Step) []decision.Step {
	hidden := decision.Map(steps, func(s decision.Step) decision.Step {
		if s.IsFix() && s.Refusal == nil {
			return decision.Step{Do: shown{s}}
		}
		return s
	})
	return revealed(decision.Reader{ByHand: true}.List(hidden))
}

func revealed(steps []decision.Step) []decision.Step {
	return decision.Map(steps, func(s decision.Step) decision.Step {
		if hidden, is := s.Do.(shown); is {
			s = hidden.fix
			s.Otherwise = revealed(s.Otherwise)
		}
		return s
	})
}

// Text returns the text, the command or the argument of a step in a list.
func Text(s decision.Step) string {
	switch a := s.Do.(type) {
	case decision.Task:
		return a.Text
	case decision.Shell:
		return a.Command
	case decision.Elsewhere:
		return a.Command
	case decision.Etcdctl:
		return a.Args
	case decision.Plan:
		return a.Snapshot
	case decision.Salvage:
		return a.Dir
	}
	return s.Do.Traits().Arg
}

// Words returns each step of a list as one line: its name, its node, and its text.
func Words(list []decision.Step) (lines []string) {
	for _, s := range list {
		lines = append(lines, strings.Join(strings.Fields(s.Do.Traits().Name+" "+s.On+" "+Text(s)), " "))
	}
	return lines
}
