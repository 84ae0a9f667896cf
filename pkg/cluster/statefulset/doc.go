// Package statefulset reaches, stops and starts the members of an etcd in a StatefulSet, with nothing but the
// Kubernetes API and rights in one namespace.
//
// A [WorkPod] runs this program next to one pod of etcd, on the same claims. It is a transport.Node, so the
// commands for a control plane can ask it. A [Record] is the ConfigMap with the plan and the journal of a run.
// Nothing in this package changes the pod template, or deletes a claim.
package statefulset

import "errors"

var (
	// ErrTarget is returned if the user's target is not a StatefulSet.
	ErrTarget = errors.New("no such StatefulSet")
	// ErrLayout is returned if it is not known how the pods start etcd.
	ErrLayout = errors.New("unsupported StatefulSet")
	// ErrDenied is returned if RBAC or admission refuses a request.
	ErrDenied = errors.New("the API server refuses the request")
	// ErrChanged is returned if another user or program has changed the StatefulSet during a run.
	ErrChanged = errors.New("the StatefulSet was changed by someone else")
)

// manager is the name of this program in labels and managed fields.
const manager = "etcd-restore"

// Label is on the work pods and the record. Its value is the name of the StatefulSet.
const Label = "etcd-restore.io/statefulset"
