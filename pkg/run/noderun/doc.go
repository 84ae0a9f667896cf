// Package noderun contains the common parts of all runs on a control-plane node: the node's part of the
// plan, the steps that stop and start the control plane, and the functions that begin, resume and roll back
// a run. A restore (pkg/run/noderestore) and a rejoin (pkg/run/noderejoin) each add their own list of phases.
//
// member*.go replaces the member of a node or a pod in a cluster that serves: it reports the facts for
// [safety.Rejoin], removes the old member, adds a learner, and promotes it.
package noderun
