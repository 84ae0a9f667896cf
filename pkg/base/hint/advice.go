package hint

import (
	"fmt"
	"slices"
)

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
