// Package contents answers questions about the Kubernetes cluster in a snapshot, without an API server.
//
// encryption*.go determines whether an API server's configuration can read all values of a
// database, before the API server has to.
//
// Each value begins with the name of its encryption key, unencrypted. Usually only a few keys are in use.
// CheckEncryption counts the values by resource and key in one pass, and decrypts each of them.
//
// machines*.go lists the control-plane machines that a snapshot of a Kubernetes cluster contains.
//
// The members bucket is not enough: a state that was rebuilt from an archive has the members of the base
// snapshot, which may have been taken right after a restore, when the cluster had only one member. Each
// machine that joined later has a Node, static pods and the records of its API server.
//
// dangling.go finds what the loss of keys means for Kubernetes: objects that do not decode, and objects whose
// namespace, CRD or owner is missing.
//
// time.go dates a snapshot, in the same way on a workstation and on a node.
//
// absent_nodes.go finds the workers that were absent before a restore, so that the restore cannot be the cause.
package contents
