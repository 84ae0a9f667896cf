// Package transport runs this program on the nodes of a control plane.
//
// A Node takes the arguments of a command, such as {"node", "status", "-o", "json"}, and
// runs it there. [Local] and the packages ssh and pod implement Node. All of
// them start the same command line, PROGRAM agent. They send the arguments on its
// standard input, so that no shell interprets them:
//
//	{"args":["node","status"],"protocol":2}\n    one line
//	chunks as in HTTP/1.1 (RFC 9112, 7.1)        standard input of the command
//	…                                            open for as long as the caller waits
//
// The agent refuses a missing or different [Protocol] before it runs the command.
//
// If that stream ends early, the caller has gone, and the agent stops the command, so
// that nothing keeps running by accident. Jobs that have to outlive the connection are
// started with Leave. A few short commands outlive it, too, see Command.Once.
//
// The program writes its error as the last line of JSON to standard error. Together with
// the exit code, it becomes an ExitError here.
//
// local.go is the transport to the machine that this program runs on, if it is a
// control-plane node.
//
// peer.go makes one connection between two nodes, with mutual TLS. Each side creates a key that never leaves the
// memory of its process, and admits only the other side's key. The workstation passes on the fingerprints, which are not
// secret. So the connection needs no certificates of etcd, and does not depend on the clocks.
//
// procattr*.go returns attributes for processes that have to survive the process that starts them.
//
// blocks.go turns the downloaded part of an earlier snapshot into the beginning of a new one. Two snapshots of a
// member are rarely identical, but most of their pages are, and at the same offsets.
//
// compress*.go compresses a file for a slow link. A database repeats values at long distances, in old revisions and in
// free pages. Such a repeat becomes a reference to the part of the file that the receiver has written, and zstd compresses
// the rest. Unlike a long window of zstd, that needs little memory, and also works in a continued transfer.
//
// A stream is magic, and zstd frames with one record for each block of the file. All numbers are uvarints:
//
//	number of repeats, number of new bytes
//	for each repeat: new bytes before it, length, distance from its source to the start of the block
//	the new bytes
//
// once.go lets a node carry out a request once, even if the workstation repeats it after a dropped link. All
// attempts have one ID. The node stores the answer under that ID before it sends it, and a later attempt gets that answer.
//
// outage.go repeats requests to a node while the link to it is down. All requests and transfers use it, so it is
// the only place that decides what is repeated, how often, and for how long.
//
// delivery*.go brings this program to a host or into a pod, where only a shell runs. A script there and the
// workstation take turns, in one session:
//
//	script                   workstation
//	machine x86_64           SHA256 ROOM DIRS of the build for that processor, the bytes it needs, the directories to skip
//	missing zstd|gzip|plain  NAME SIZE        of the stream; these two rows are omitted if the node has the program
//	have OFFSET              the rest of the stream, and the end of the input
//	there PATH|short|damaged|unwritten DIR
//
// The stream is written to a file that outlives the session. Its name depends on its content, and each session writes at
// its own offset instead of appending. So a session that was cut off and still writes, or one of another workstation,
// only writes the same bytes to the same places, and no lock is needed.
package transport

import (
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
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
	// ErrProtocol is returned, with ErrProgram, if the program on a node speaks another [Protocol]. It has not run the command.
	ErrProtocol = reason.New(reason.OtherProtocol, "it is from a release that speaks another protocol")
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
