// Package transport runs this program on the nodes of a control plane.
//
// A Node takes the arguments of a command, such as {"node", "status", "-o", "json"}, and
// runs it there. The packages local (this machine), ssh and pod implement Node. All of
// them start the same command line, PROGRAM agent. They send the arguments on its
// standard input, so that no shell interprets them:
//
//	{"args":["node","status","-o","json"]}\n     one line
//	chunks as in HTTP/1.1 (RFC 9112, 7.1)        standard input of the command
//	…                                            open for as long as the caller waits
//
// If that stream ends early, the caller has gone, and the agent stops the command, so
// that nothing keeps running by accident. Jobs that have to outlive the connection are
// started with Leave. A few short commands outlive it, too, see Command.Once.
//
// The program writes its error as the last line of JSON to standard error. Together with
// the exit code, it becomes an ExitError here.
package transport

import (
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/internal/link/nodeprogram"
)

var (
	// ErrConnection is returned if a node cannot be reached, or if the connection broke.
	// Then it is unknown whether the program there has succeeded, failed or still runs.
	ErrConnection = reason.New(reason.NoConnection, "no connection to the node")
	// ErrSilent is returned, with ErrConnection, if nothing answers at the address of a node. The
	// node may be off, but it may also run behind a firewall or a broken network. No other error
	// indicates whether the node runs.
	ErrSilent = errors.New("nothing answers at its address")
	// ErrRefused is returned if the node could be reached, but a rule, such as admission control of
	// the API server, forbids it. The user may have to change that rule.
	ErrRefused = reason.New(reason.NotAdmitted, "not admitted")
	// ErrProgram is returned if this program cannot be used on a node.
	ErrProgram = nodeprogram.ErrUnusable
	// ErrRequest is returned by the agent if its input does not come from a transport.
	ErrRequest = errors.New("not a request of a transport")
	// ErrGone is the cancellation cause of a command whose caller has gone.
	ErrGone = errors.New("the caller has gone")
)

// ExitError is a failure of the program on a node. errors.Is finds the sentinels of that failure if they have
// a reason, see docs/json.md.
type ExitError struct {
	Node    string
	Code    int    // see the table of exit codes
	Message string // error message of the program, in one or more lines
	Next    string // its hint; "" if there is none

	reasons error // nil if the program has sent none
}

func (e *ExitError) Error() string {
	if e.Message == "" {
		return fmt.Sprintf("%s: exit code %d", e.Node, e.Code)
	}
	return e.Node + ": " + e.Message
}

// Hint returns the hint of the program on the node.
func (e *ExitError) Hint() string { return e.Next }

// Unwrap returns an error with the reasons that the program on the node has sent, or nil.
func (e *ExitError) Unwrap() error { return e.reasons }
