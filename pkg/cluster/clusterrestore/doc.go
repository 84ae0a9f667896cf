// Package clusterrestore restores the etcd of a whole control plane from one workstation.
//
// A Request, with the snapshot as its Source, leads to a Plan. That has one decision for all nodes, and a part for each
// node. Plan.Run carries it out:
//
//	upload   the snapshot and the plan are copied to all nodes
//	stage    a detached process is started on each node. It writes the new data directory,
//	         then waits. Nothing has been stopped yet, unless the cluster is down anyway
//	go       all nodes get the signal to continue. Until then, any failure undoes everything
//	follow   the nodes do the rest by themselves, and wait for each other where necessary. The
//	         workstation only watches, and may disconnect
//
// The journals on the nodes contain everything that another workstation needs: Find reads
// the state of a run from them, Resume and Rollback continue it from any machine.
//
// survey*.go plans the restore of a control plane from a survey of its nodes.
//
// olddata*.go works with the data that a finished restore has replaced: it makes a snapshot of it, or removes it.
package clusterrestore

import "errors"

var (
	// ErrPlan is returned if a file is not a plan for a control plane.
	ErrPlan = errors.New("not a plan for a control plane")
	// ErrNodes is returned if the nodes, their members and the plan do not match.
	ErrNodes = errors.New("the nodes do not match")
	// ErrNothingStopped is returned if a restore ended before anything was stopped.
	ErrNothingStopped = errors.New("the restore was canceled, and nothing was stopped")
	// ErrLeft is returned if the nodes continue by themselves, and are no longer watched.
	ErrLeft = errors.New("the nodes continue by themselves")
	// ErrHook is returned if a hook fails.
	ErrHook = errors.New("hook failed")
	// ErrLateHook is returned if a restore is complete, but a hook has failed after it was too late to cancel it.
	ErrLateHook = errors.New("the restore is complete, but not all hooks have succeeded")
)
