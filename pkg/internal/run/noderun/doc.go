// Package noderun contains the common parts of all runs on a control-plane node: the node's part of the
// plan, the steps that stop and start the control plane, and the functions that begin, resume and roll back
// a run. A restore (pkg/noderestore) and a rejoin (pkg/noderejoin) each add their own list of phases.
package noderun
