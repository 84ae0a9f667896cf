// Package preflight finds problems that would make a restore of this control-plane node fail or do
// harm, before anything is changed.
//
// Each check has a name, one subject, and a section in docs/preflight.md. All checks run, so that the
// user sees all problems together:
//
//	report, err := Evaluate(ctx, Checks(request), ignore)
//
// The user can ignore an error by the name of its check, unless the restore could then destroy data,
// or could not be rolled back.
// The checks write nothing. The facts about the node come from package node.
//
// serving.go reports which servers of this node serve before a run stops them.
package preflight

import (
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

var (
	// ErrPreflight is returned if a check failed.
	ErrPreflight = reason.New(reason.Preflight, "preflight checks failed")
	// ErrIgnore is returned if a check to ignore does not exist or cannot be ignored.
	ErrIgnore = errors.New("invalid name of a check to ignore")

	// ErrNode is returned, within ErrPreflight, if the node is not ready for a restore.
	ErrNode = errors.New("node is not ready")
	// ErrMembers is returned, within ErrPreflight, if the members in the manifest, in the plan and in
	// the old cluster contradict each other.
	ErrMembers = errors.New("the members do not match")
	// ErrTwoQuorums is returned, within ErrPreflight, if the old cluster could continue next to the new
	// one (invariant I6).
	ErrTwoQuorums = errors.New("risk of split brain")
)
