package hint

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
)

// Command is a command in an advice. A [Target] adds the flags that it needs.
type Command func(Target) string

func (c Command) String() string { return c(Target{}) }

// Plugin returns a command of this program for the whole cluster. Its words are quoted already.
func Plugin(words string) Command {
	return func(t Target) string { return t.program() + " " + words + t.Flags }
}

// Again returns the request to repeat the command of the user, with its command line if that is known.
func Again() Command {
	return func(t Target) string {
		if t.Line == "" {
			return "run it again"
		}
		return "run it again: " + t.program() + t.Line
	}
}

// Kubectl returns a command of kubectl for the cluster of the user.
func Kubectl(format string, args ...any) Command {
	words := fmt.Sprintf(format, args...)
	return func(t Target) string { return "kubectl" + t.Connection + " " + words }
}

// OnNode returns a command below "node". A workstation gets the command for the whole cluster instead, if there is one.
// That lacks the run, which has another name on each node.
func OnNode(verb string, args ...string) Command {
	whole := map[string]string{"status": "status", "runs": "status", "resume": "resume", "rollback": "rollback", "prune": "prune"}[verb]
	return func(t Target) string {
		switch own := strings.Join(append([]string{t.program(), "node", verb}, args...), " "); {
		case t.Node == "":
			return own
		case whole == "" || len(args) > 1:
			return own + "  # on " + t.Node
		}
		return Plugin(whole)(t)
	}
}

// Advice is a text with commands.
type Advice struct {
	plain, format string
	args          []any
}

// Advise formats an advice. Its arguments may be commands, and other advice.
func Advise(format string, args ...any) Advice {
	return Advice{fmt.Sprintf(format, args...), format, args}
}

func (a Advice) String() string { return a.plain }

// Or returns other if the advice is empty.
func (a Advice) Or(other Advice) Advice {
	if a.plain == "" {
		return other
	}
	return a
}

// Text returns the advice with each command as spell writes it.
func (a Advice) Text(spell func(Command) string) string {
	args := slices.Clone(a.args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case Command:
			args[i] = spell(arg)
		case Advice:
			args[i] = arg.Text(spell)
		}
	}
	return fmt.Sprintf(a.format, args...)
}

// Target is the way in which the user reaches the hosts or the StatefulSet. Flags begin with a space.
type Target struct {
	Program    string // name of this program; "" means "kubectl etcd-restore"
	Flags      string // of this program
	Connection string // flags of kubectl
	Pods       bool   // it is a StatefulSet
	Node       string // that gives the advice to a workstation; "" on the machine of the user

	Line string `json:"-"` // the arguments that the user has typed, quoted; they stay on the workstation
}

func (t Target) program() string { return cmp.Or(t.Program, "kubectl etcd-restore") }

// Hint returns the hint of an error with commands for this target.
func (t Target) Hint(err error) string {
	return AdviceOf(err).Text(func(c Command) string { return c(t) })
}

type targetKey struct{}

// WithTarget returns a context with a target. It is a function, because the flags are not parsed yet.
func WithTarget(ctx context.Context, target func() Target) context.Context {
	return context.WithValue(ctx, targetKey{}, target)
}

// TargetOf returns the target in a context, or the zero value.
func TargetOf(ctx context.Context) Target {
	if target, is := ctx.Value(targetKey{}).(func() Target); is {
		return target()
	}
	return Target{}
}
