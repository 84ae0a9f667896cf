// Package proof checks whether a control plane is complete and healthy after a restore.
//
// Each node gathers Facts with its own certificates. Evaluate then judges the facts of all nodes
// together, on any machine:
//
//	facts := Gather(ctx, …)             on every node
//	report := Evaluate(facts, scope)    anywhere
//
// A check without an answer is unknown, and a report with an unknown check is not a success.
package proof

import "errors"

var (
	// ErrFailed is returned if a check failed.
	ErrFailed = errors.New("the cluster is not healthy")
	// ErrUnknown is returned if no check failed, but some could not be made.
	ErrUnknown = errors.New("not everything could be checked")
)
