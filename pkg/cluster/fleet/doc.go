// Package fleet works on all nodes of a control plane: it surveys and checks them, and copies and removes files. Each
// other package in pkg/cluster is one procedure, with a plan that changes nothing, and a run. Commands show the plan, and ask for
// the confirmation.
//
// distribute*.go brings one file into the store of uploads of several nodes. The file crosses the workstation's link at
// most once if the nodes can connect to each other, and otherwise once for each node.
//
// watch*.go starts the jobs of a run on its nodes, and follows the run. The nodes do not depend on it. It is the
// same for restores, rejoins and rebuilds; the caller decides when to stop, and what to do about a job that has ended.
package fleet
