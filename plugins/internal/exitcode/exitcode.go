// Package exitcode contains the exit codes of both plugins, and maps errors to them.
package exitcode

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// Code is the exit status of a process.
type Code int

// The codes are part of the interface, because scripts depend on them. New codes may be added, but the
// meaning of existing ones must not change.
const (
	OK          Code = 0
	Failed      Code = 1
	BadUsage    Code = 2
	RolledBack  Code = 3
	NeedsPerson Code = 4
	Integrity   Code = 5
	Refused     Code = 6
	Interrupted Code = 130
)

// All returns every code in ascending order.
func All() []Code {
	return []Code{OK, Failed, BadUsage, RolledBack, NeedsPerson, Integrity, Refused, Interrupted}
}

// Meaning describes a code in one line.
func (c Code) Meaning() string {
	switch c {
	case OK:
		return "done"
	case Failed:
		return "failed, nothing changed"
	case BadUsage:
		return "usage error: unknown flag, missing or contradictory argument"
	case RolledBack:
		return "failed and rolled back"
	case NeedsPerson:
		return "manual action required: the error says what to run next"
	case Integrity:
		return "damaged data: corrupt snapshot, WAL or database, or hash mismatch"
	case Refused:
		return "refused for safety: revision, quorum, existing target, space"
	case Interrupted:
		return "interrupted"
	default:
		return "unknown"
	}
}

// Help returns the table of exit codes for the root page of the help.
func Help(codes ...Code) string {
	var b strings.Builder
	b.WriteString("Exit codes:")
	for _, c := range codes {
		fmt.Fprintf(&b, "\n  %3d  %s", int(c), c.Meaning())
	}
	return b.String()
}

// Rule maps a sentinel error to a code.
type Rule struct {
	Is   error
	Code Code
}

// Table maps sentinel errors to codes. The first rule that matches is used.
type Table []Rule

// Of returns the code for err. If the command was interrupted, that takes precedence over errors that
// resulted from it. Errors without a rule are Failed. The rules do not apply to an error from a node, which
// has its own exit code.
func Of(err error, table Table) Code {
	switch {
	case err == nil:
		return OK
	case errors.Is(err, context.Canceled):
		return Interrupted
	case errors.As(err, new(usageError)):
		return BadUsage
	}

	for _, rule := range table {
		if reason.IsLocal(err, rule.Is) {
			return rule.Code
		}
	}
	return Failed
}

// Interrupt returns the error after Ctrl-C, with the text "interrupted" instead of "context canceled".
func Interrupt(err error) error { return reason.With(interruption{err}, reason.Interrupted) }

type interruption struct{ error }

func (i interruption) Unwrap() error { return i.error }

func (i interruption) Error() string {
	canceled := ": " + context.Canceled.Error()
	lines := strings.ReplaceAll(i.error.Error(), canceled+"\n", "\n") // each node has a line
	return strings.TrimSuffix("interrupted: "+lines, canceled)
}

// Usage marks err as an error in the command line. It returns nil if err is nil.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return usageError{reason.Default(err, reason.Usage)}
}

type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }
