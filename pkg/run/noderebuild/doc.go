// Package noderebuild rebuilds a cluster that has lost all control-plane machines: on a new
// machine, from a snapshot and the files of kubeadm's certificatesDir.
//
// It restores the data before it runs kubeadm, so that the API server never serves an empty
// cluster. The kubelets of the old workers trust an API server with the old CA certificate: if it had
// no pods, they would stop all of theirs. The phases:
//
//	stage   CA certificates and other files, the data directory, kubeadm's configuration
//	start   phases of "kubeadm init" up to a ready API server, which is the commit point
//	finish  the other phases of "kubeadm init"; Nodes of the old machines are removed
//
// The other machines get the same files and join:
//
//	stage   CA certificates and other files
//	join    "kubeadm join", up to a ready API server
package noderebuild

import "errors"

var (
	// ErrPlan is returned if a file is not the plan of a rebuild.
	ErrPlan = errors.New("not a plan to rebuild a control plane")
	// ErrMachine is returned if the cluster cannot be rebuilt on this machine in its current state.
	ErrMachine = errors.New("the cluster cannot be rebuilt on this machine now")
	// ErrAlive is returned if the old cluster may still run.
	ErrAlive = errors.New("the old cluster may still run")
	// ErrEndpoint is returned if the endpoint of the control plane does not lead to its API server.
	ErrEndpoint = errors.New("other nodes cannot reach the cluster")
)
