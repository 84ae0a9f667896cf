// Package undo restores selected objects from a snapshot to a running cluster, through its API server.
//
// It deletes nothing, and replaces existing objects only on request. A [Plan] contains an action for each selected
// object, for the objects that were deleted with it, and for those that it needs. The API server has checked the
// actions in a dry run. The plan is carried out in steps:
//
//	CRDs, namespaces and volumes, claims, accounts, settings, services, custom resources, workloads, guards
//
// A controller replaces a missing claim or Secret by an empty or new one. So an object is created before the workload
// or custom resource that owns it, and gets the reference to its owner afterwards. Objects that a controller
// recreates without a loss are not restored.
//
// If a finalizer, a webhook or a quota is in the way, the plan has the commands with which the user can remove it.
//
// At the end, all objects are read again. Each difference from the snapshot is in the item of its object.
//
// files.go manages the snapshots in which "undo live" saves etcd's history. They contain all Secrets of a cluster, so
// they are in a private directory of the user, and expire.
package undo
